"""How many seconds each job on real kernels took, beside one other lab on two cores."""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path

FILE = Path(__file__).with_name("durations.json")


def read() -> dict[str, int]:
    """By the names of the jobs."""
    seconds: dict[str, int] = json.loads(FILE.read_text())
    return seconds


def write(seconds: Mapping[str, int]) -> None:
    """Replace all of them."""
    FILE.write_text(json.dumps(seconds, indent=0, sort_keys=True) + "\n")
