"""ctdb: the smbd of both nodes share their locks through it, and it moves the addresses that clients use."""
