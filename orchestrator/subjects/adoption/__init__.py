"""A cluster that exists already: what its nodes say of it, and how little of that a cluster.toml has to repeat."""
