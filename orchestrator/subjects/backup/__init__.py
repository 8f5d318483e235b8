"""Backs the pair up into a repository of restic, tries restores from it, and rebuilds a lost pair from it."""
