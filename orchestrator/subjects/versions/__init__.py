"""Previous versions: the commands that take and restore them, and the guard that keeps their pool from running full."""
