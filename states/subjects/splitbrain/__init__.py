"""The recovery from a split brain."""
