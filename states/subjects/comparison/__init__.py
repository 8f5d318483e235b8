"""What clients would notice if the other node served: accounts, passwords, Samba's settings and NFS exports."""
