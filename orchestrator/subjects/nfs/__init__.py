"""The NFS server on a shared file system."""
