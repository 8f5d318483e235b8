"""Measures how fast a running pair writes, and where it waits."""
