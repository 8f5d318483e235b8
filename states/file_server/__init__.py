"""Decisions about the users and the domain of a file server."""
