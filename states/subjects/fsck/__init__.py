"""Checks and repairs of the replicated file systems."""
