"""What a node needs before any layer starts: programs and files. Each subject names its own."""
