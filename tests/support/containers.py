"""The lab's containers for a test."""

from __future__ import annotations

import os
from contextlib import ExitStack, contextmanager

import pytest

from fixtures.lab import LabError
from fixtures.lab.containers import NAMES, containers


@contextmanager
def started(folder, names=NAMES, **options):
    """In CI, containers that cannot start fail the test. Elsewhere it is skipped, with the reason."""
    with ExitStack() as stack:
        try:
            made = stack.enter_context(containers(folder, names, **options))
        except LabError as error:
            if os.environ.get("CI"):
                raise
            pytest.skip(f"containers cannot run here: {error}")
        yield made
