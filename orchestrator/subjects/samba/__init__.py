"""Samba's settings, and smbd above a shared file system. In a service, smbd is one of the units."""
