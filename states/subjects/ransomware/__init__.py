"""Ransomware: what counts as damage to a file, the record of an attack, and its alarm."""
