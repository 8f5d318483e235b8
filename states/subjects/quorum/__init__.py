"""DRBD 9's quorum, and the tie-breaker that only votes."""
