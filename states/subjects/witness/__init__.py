"""A third device that grants each round to one node."""
