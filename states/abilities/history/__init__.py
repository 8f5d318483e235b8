"""Outages and their causes."""
