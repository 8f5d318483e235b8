"""Room for DRBD's metadata, and larger volumes."""
