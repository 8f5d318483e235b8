"""What clients have open at a service: connections, which are reset after a move."""
