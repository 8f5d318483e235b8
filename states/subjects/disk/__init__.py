"""The disks below DRBD: how large their group lets the pair be, and its cache."""
