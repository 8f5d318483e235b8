"""`orchestrate move-in`: copies the files of an old server onto the pair."""
