"""Following a node: streams that report its changes without being asked."""
