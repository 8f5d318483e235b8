"""The services that clients use: Samba, NFS and ctdb, with their shares, exports, users and domain. Each subject has a
folder."""
