"""Fence agents: a node goes on alone when its peer has no power."""
