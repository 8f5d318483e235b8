"""The users and groups of a file server: their list, its changes, and what a node has against it."""
