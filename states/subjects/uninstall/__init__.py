"""Removes all that is ours from the nodes, and keeps the files."""
