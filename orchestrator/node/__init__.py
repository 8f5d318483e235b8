"""One node: the look at it, the steps that are sent to it, its lease and its records."""
