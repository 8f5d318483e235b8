"""Follows the nodes of a cluster, and puts what they report into one snapshot."""
