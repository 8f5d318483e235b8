"""Judges the physical disks and md arrays of the nodes, and decides about their self-tests."""
