"""Reads what clients would notice of each node, for `check`, `move` and `drill`."""
