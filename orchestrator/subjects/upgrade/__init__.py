"""The upgrade from DRBD 8.4 to DRBD 9."""
