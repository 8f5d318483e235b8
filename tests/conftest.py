"""What holds for every test."""

from __future__ import annotations

from pathlib import Path

import pytest

from orchestrator.advice_output import GIVEN_CONFIG_PATH

ROOT = Path(__file__).parents[1]
pytest.register_assert_rewrite(
    *(".".join(path.relative_to(ROOT).with_suffix("").parts) for path in ROOT.glob("tests/**/*_support.py"))
)


@pytest.fixture(autouse=True)
def no_file_was_typed():
    """A command that a test calls without `main` would leave its -c to the next test."""
    GIVEN_CONFIG_PATH.set(None)
