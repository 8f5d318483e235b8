"""Settings that differ between cluster.toml, DRBD's files and the kernel."""
