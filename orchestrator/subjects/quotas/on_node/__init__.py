"""Runs on a node that has the mount, as root. It needs only Python 3.7."""
