"""Limits for shares and users, which the file system enforces."""
