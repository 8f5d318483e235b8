"""What follows from the trials that each node makes of its part in a take-over."""
