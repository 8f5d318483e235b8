"""What the shares hold: what takes the room, and which files clients cannot use."""
