"""Switching a node off: the program on the nodes, its agents, and what it has recorded. It is no layer itself."""
