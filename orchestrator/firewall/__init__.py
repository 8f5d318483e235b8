"""A node's firewall. Its layer `port` lies below DRBD, so every cluster has it, and `orchestrator/drbd` drives it."""
