"""The disks of a node, and the volume group on them: one more disk, a cache, and a disk that has failed."""
