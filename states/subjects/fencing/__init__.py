"""Who decides that a node may go on alone."""
