"""Runs on a node, with its Python 3.7 or later and no other library. `loader.py` says how it gets there."""
