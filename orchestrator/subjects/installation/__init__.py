"""What `up` installs on the nodes: this program, its cluster.toml and keys, and the hand-over before a shutdown."""
