"""Who is connected, which files they have open, and how a file is freed."""
