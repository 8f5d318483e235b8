"""Updates of the nodes' packages."""
