"""DRBD itself: what its tools print, its files, and the steps on a resource."""
