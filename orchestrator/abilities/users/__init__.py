"""Changes the users and groups of a file server, and brings them to both nodes."""
