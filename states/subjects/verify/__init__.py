"""The comparison of the two copies."""
