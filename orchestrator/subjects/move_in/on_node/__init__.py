"""The part of `move-in` that runs on the node that serves, as root."""
