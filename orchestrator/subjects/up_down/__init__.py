"""What `up`, `down`, `restart` and `move` do, in their order. Other jobs stop and start nodes through it, too."""
