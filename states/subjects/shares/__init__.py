"""Who gets into a share, judged from Samba's settings."""
