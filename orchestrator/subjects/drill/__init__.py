"""A take-over on purpose."""
