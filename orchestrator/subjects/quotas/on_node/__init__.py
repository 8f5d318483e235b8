"""Runs on a node that has the mount, as root. It needs Python 3.9."""
