"""The flusher: a unit on each node that makes Samba wait until a change is on the disks."""
