"""Faults that the states of DRBD and of the layers do not show."""
