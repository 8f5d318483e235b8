"""The backup elsewhere: when one is due, why one has failed, and whether one may be restored."""
