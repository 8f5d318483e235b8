"""Places files into a file system that clients use, with their owners and ACLs. Nothing that is there is changed."""
