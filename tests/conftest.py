"""What holds for every test."""

from __future__ import annotations

import pytest

from orchestrator.advised import TYPED_FILE


@pytest.fixture(autouse=True)
def no_file_was_typed():
    """A command that a test calls without `main` would leave its -c to the next test."""
    TYPED_FILE.set(None)
