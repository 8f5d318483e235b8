"""Limits how many files of GFS2 a node keeps in its cache, because their locks make a take-over slow."""
