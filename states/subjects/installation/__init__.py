"""Supervisors on the nodes, and the hand-over before a shutdown."""
