"""The set-up that `test_recover.py` shares with other tests."""

from __future__ import annotations

MUTANTS = frozenset({"save-before-discard"})
"""Rules that are taken away in here, and a disaster is found."""
