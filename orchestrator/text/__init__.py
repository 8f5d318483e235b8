"""Text from users and nodes, made fit to print: cleaned, without secrets, wrapped."""
