"""How much work the processors of a file server can do for many clients."""
