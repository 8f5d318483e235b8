"""Reads DRBD's resource files, finds what prevents a change to one, and changes single options in it."""
