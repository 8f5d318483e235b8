"""Makes a node's Samba a member of the domain that the pair has joined. No step asks a domain controller.

A winbind that is set up as a member does not start before the join. So these settings do not come from cluster.toml,
but from the record that the join leaves on the replicated disk. `membership` joins, and asks whether the
membership works."""
