"""The flusher's program. It needs only Python 3.9 with its standard library.

Samba has no working way to flush a new name, and none for an ACL. But its module full_audit writes a line to a log after
each change, before the client gets its answer. The flusher serves that log through FUSE, and lets the write return only
when the change is on the disks.
"""
