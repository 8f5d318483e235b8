"""What is decided about the users and the domain of a file server."""
