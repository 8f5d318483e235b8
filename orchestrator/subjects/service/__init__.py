"""What one node serves and the other one takes over: a volume group, a mount, units and an address."""
