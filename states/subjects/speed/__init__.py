"""What limits the speed of a pair, and what its clients can expect."""
