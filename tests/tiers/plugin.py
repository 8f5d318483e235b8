"""pytest's options `--tier` and `--job`, and the list of a tier's jobs for the program that runs it."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings

from tests.tiers.choice import TEST, TIERS, tier_of


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--tier", choices=TIERS, help="only the tests of `make test`, or only those of `make test-all`")
    parser.addoption("--job", metavar="NAME", help="only the tests on real kernels that this job has")
    parser.addoption("--list-jobs", type=Path, metavar="FILE", help="write the chosen tests' jobs and markers there")


def pytest_configure(config: pytest.Config) -> None:
    """By default, Hypothesis fails an example that takes long, and tries other examples in each run."""
    same_examples = config.getoption("--tier") == TEST
    settings.register_profile(
        "tiers", deadline=None, suppress_health_check=[HealthCheck.too_slow], derandomize=same_examples
    )
    settings.load_profile("tiers")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    for option, value_of in (("--tier", _tier), ("--job", _job)):
        if wanted := config.getoption(option):
            config.hook.pytest_deselected(items=[item for item in items if value_of(item) != wanted])
            items[:] = [item for item in items if value_of(item) == wanted]


def pytest_collection_finish(session: pytest.Session) -> None:
    if target := session.config.getoption("--list-jobs"):
        markers: dict[str, set[str]] = {}
        for item in session.items:
            markers.setdefault(_job(item), set()).update(one.name for one in item.iter_markers())
        target.write_text(json.dumps({job: sorted(names) for job, names in markers.items()}))


def _job(item: pytest.Item) -> str:
    """The tests of one file that can share a lab. The name begins with that file."""
    words = [kind_of(item), *(name for name in ("release_kernel", "long_run") if item.get_closest_marker(name))]
    return " ".join((item.nodeid.partition("::")[0], *filter(None, words)))


def _tier(item: pytest.Item) -> str:
    function = item.nodeid.partition("[")[0]
    first_case = not any(item.callspec.indices.values()) if hasattr(item, "callspec") else True
    return tier_of(function, long=item.get_closest_marker("long") is not None, first_case=first_case)


def kind_of(item: pytest.Item) -> str:
    """The name of its finished pair, or "" if it asks for none."""
    kind = item.callspec.params.get("kind") if hasattr(item, "callspec") and item.get_closest_marker("pair") else None
    return kind.name if kind else ""
