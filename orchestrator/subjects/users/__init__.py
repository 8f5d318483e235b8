"""One identity for both nodes: Samba's name, SID and passwords, and the Unix accounts of its users.

The layer gives it to a node. `operations` changes the users and groups, and `spread` brings them to both nodes."""
