"""The number of the group `smb-shares`, in a module that the programs on the nodes can import."""

SHARES_GID = 60999
"""It is stored with the files. Neither `groupadd` nor systemd gives it away by itself."""
