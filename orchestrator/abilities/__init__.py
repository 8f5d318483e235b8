"""What a pair can do besides serving. Each ability is a folder."""
