"""Explorer and Finder find the pair by its name. This is no layer, so that no step of a take-over waits for it."""
