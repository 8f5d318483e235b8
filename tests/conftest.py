"""What holds for every test."""

from __future__ import annotations

import pytest

from orchestrator.advice_output import GIVEN_CONFIG_PATH


@pytest.fixture(autouse=True)
def no_file_was_typed():
    """A command that a test calls without `main` would leave its -c to the next test."""
    GIVEN_CONFIG_PATH.set(None)
