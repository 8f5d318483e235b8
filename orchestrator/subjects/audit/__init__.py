"""Who has changed, moved or deleted which file: Samba's `full_audit`, a log on each node, and the search in it."""
