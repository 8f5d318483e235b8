"""Judges what a UPS says, and decides when the pair stops for it and serves again."""
