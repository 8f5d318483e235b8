"""Blank servers get their packages and their volume, before anything else is done to them."""
