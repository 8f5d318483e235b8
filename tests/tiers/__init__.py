"""The two tiers of tests, `make test` and `make test-all`: which test is in which, and the program that runs them."""
