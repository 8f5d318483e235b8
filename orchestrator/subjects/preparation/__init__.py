"""Blank servers: `init` describes them, and `up` gives them their packages and their volume."""
