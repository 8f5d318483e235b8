"""pytest's option `--tier`, and the list of a tier's files for the program that runs it."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings

from tests.tiers.choice import TEST, TIERS, tier_of


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--tier", choices=TIERS, help="only the tests of `make test`, or only those of `make test-all`")
    parser.addoption("--list-files", type=Path, metavar="FILE", help="write the chosen tests' files and markers there")


def pytest_configure(config: pytest.Config) -> None:
    """By default, Hypothesis fails an example that takes long, and tries other examples in each run."""
    same_examples = config.getoption("--tier") == TEST
    settings.register_profile(
        "tiers", deadline=None, suppress_health_check=[HealthCheck.too_slow], derandomize=same_examples
    )
    settings.load_profile("tiers")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if tier := config.getoption("--tier"):
        config.hook.pytest_deselected(items=[item for item in items if _tier(item) != tier])
        items[:] = [item for item in items if _tier(item) == tier]


def pytest_collection_finish(session: pytest.Session) -> None:
    if target := session.config.getoption("--list-files"):
        markers: dict[str, set[str]] = {}
        for item in session.items:
            markers.setdefault(item.nodeid.partition("::")[0], set()).update(one.name for one in item.iter_markers())
        target.write_text(json.dumps({file: sorted(names) for file, names in markers.items()}))


def _tier(item: pytest.Item) -> str:
    function = item.nodeid.partition("[")[0]
    first_case = not any(item.callspec.indices.values()) if hasattr(item, "callspec") else True
    return tier_of(function, long=item.get_closest_marker("long") is not None, first_case=first_case)
