"""Limits the locks that both nodes keep for the same files of GFS2, because they make a take-over slow."""
