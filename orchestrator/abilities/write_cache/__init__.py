"""Turns off the write cache of the disks below a GFS2, whose fsync can leave a write in that cache."""
