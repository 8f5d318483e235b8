"""What was released is still there. New things may come; a line that goes breaks somebody's script."""

from __future__ import annotations

import pytest

from tests.project.surface import RELEASED, offered

LINES = frozenset(RELEASED.read_text().splitlines())


def test_nothing_that_was_released_has_gone() -> None:
    assert sorted(LINES - offered()) == []


@pytest.mark.parametrize(
    "line",
    [
        "option orchestrate up --degraded flag",
        "key resource.NAME.disk",
        "metric orchestrate_alarm",
        "route /healthz",
        "exit 3 refused by a safety rule",
        "json status nodes.NAME.state",
        "python fixtures.lab.Lab.power_off",
    ],
)
def test_every_kind_of_promise_is_on_the_list(line: str) -> None:
    assert line in LINES
