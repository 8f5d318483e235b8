"""Reads SMART and the state of md for the data and system disks of the nodes, and starts self-tests."""
