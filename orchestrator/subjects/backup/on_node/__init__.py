"""Runs on a node, with its Python 3.7 or later and no other library. What is about single files needs Python 3.9."""
