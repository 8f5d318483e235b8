"""Each node's supervisor tries, without effect, what a take-over would need of that node."""
