"""Which nodes get updates, in which order, and which ones are rebooted."""
