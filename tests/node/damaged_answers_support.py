"""The set-up that `test_damaged_answers.py` shares with other tests."""

from __future__ import annotations

from pathlib import Path

STORED = Path(__file__).parents[1] / "splitbrain/released"
