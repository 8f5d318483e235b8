"""What holds for every test."""

from __future__ import annotations

import signal
from pathlib import Path

import pytest

from fixtures.lab import kernel
from orchestrator.advice_output import GIVEN_CONFIG_PATH

pytest_plugins = ["tests.tiers.plugin"]

ROOT = Path(__file__).parents[1]
pytest.register_assert_rewrite(
    *(".".join(path.relative_to(ROOT).with_suffix("").parts) for path in ROOT.glob("tests/**/*_support.py"))
)


@pytest.fixture(autouse=True)
def no_file_was_typed():
    """A command that a test calls without `main` would leave its -c to the next test."""
    GIVEN_CONFIG_PATH.set(None)


@pytest.fixture(autouse=True)
def only_labs_get_the_chosen_kernel(request, monkeypatch):
    if not request.node.get_closest_marker("lab"):
        monkeypatch.delenv(kernel.VARIABLE, raising=False)


def pytest_runtest_setup(item):
    """A lab outlives the process that made it, so SIGTERM has to let the fixtures take it down."""
    if item.get_closest_marker("lab"):
        signal.signal(signal.SIGTERM, _interrupt_once)


def _interrupt_once(number, frame):
    signal.signal(number, lambda *_: None)
    raise KeyboardInterrupt
