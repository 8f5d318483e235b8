"""Membership and locks: corosync, its key, and the lock manager."""
