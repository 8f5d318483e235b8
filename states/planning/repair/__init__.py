"""What a supervisor repairs by itself, and when it gives up."""
