"""The set-up that `test_service.py` shares with other tests."""

from __future__ import annotations

from fixtures.situations import NAMES

ONE, OTHER = NAMES
