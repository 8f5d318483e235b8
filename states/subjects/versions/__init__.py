"""Previous versions: snapshots of the thin volume below DRBD, and the room in its pool."""
