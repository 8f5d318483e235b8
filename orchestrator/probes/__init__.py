"""What is asked beside the look at a node, by commands and by the supervisor. Begin at `all_probes.py`."""
