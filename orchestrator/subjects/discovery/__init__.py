"""Announces the pair, so that Explorer and Finder find it by its name. This is no layer, so that no step of a take-over
waits for it."""
