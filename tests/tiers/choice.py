"""The tier of each test, from `tests/tiers.toml` and the test's markers."""

from __future__ import annotations

import tomllib
from functools import cache
from pathlib import Path
from typing import Any

ROOT = Path(__file__).parents[2]
TEST, TEST_ALL = TIERS = ("test", "test-all")
FIRST_CASE = "first-case"


@cache
def listed() -> dict[str, Any]:
    """The content of tests/tiers.toml."""
    return tomllib.loads((ROOT / "tests/tiers.toml").read_text())


@cache
def entries() -> dict[str, str]:
    """Each folder, file or function that the list names, with the name of its list."""
    return {f"tests/{entry}": name for name in (*TIERS, FIRST_CASE) for entry in listed()[name]}


def tier_of(function: str, *, long: bool = False, first_case: bool = True) -> str:
    """`function` is like `tests/sim/test_drill.py::test_it`. The most exact entry decides."""
    file = Path(function.partition("::")[0])
    places = (function, str(file), *map(str, file.parents))
    name = next((entries()[place] for place in places if place in entries()), TEST)
    if long or (name == FIRST_CASE and not first_case):
        return TEST_ALL
    return TEST if name == FIRST_CASE else name
