"""Programs that are sent to a node. They need only Python 3.9 and its standard library. Each has a function `run`."""
