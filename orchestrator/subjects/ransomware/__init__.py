"""Notices ransomware by what it does to files, locks its client out, and undoes the damage. The guard of the versions
runs the part that watches."""
