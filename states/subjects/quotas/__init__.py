"""Limits for shares and users."""
