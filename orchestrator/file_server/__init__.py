"""What clients meet: Samba, NFS and ctdb, with their shares, exports, users and domain. A folder for each subject."""
