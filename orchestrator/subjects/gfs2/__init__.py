"""A file system that both nodes mount: LVM's lock daemon, the shared volume group, the volume, GFS2 and its size."""
