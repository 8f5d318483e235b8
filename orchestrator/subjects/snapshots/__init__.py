"""Freezing, and snapshots of frozen file systems, for versions and backups."""
