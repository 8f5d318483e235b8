"""What systemd remembers of a service's units. The form of the text is that of systemd 257."""

from __future__ import annotations

import pytest

from orchestrator.subjects.service.supervise import UnitStop, parse_unit_stops


def shown(mount, unit):
    blocks = (
        f"Id={name}\nActiveEnterTimestampMonotonic={active}\nInactiveEnterTimestampMonotonic={inactive}\n"
        for name, (active, inactive) in (("srv-files.mount", mount), ("smbd.service", unit))
    )
    return "\n".join((*blocks, "uptime=100.00\n"))


@pytest.mark.parametrize(
    ("mount", "unit", "expected"),
    [
        pytest.param((10_000_000, 0), (70_000_000, 50_000_000), (50, 70), id="started again"),
        pytest.param((10_000_000, 0), (11_000_000, 50_000_000), (50, 100), id="still stopped"),
        pytest.param((10_000_000, 0), (11_000_000, 0), None, id="never stopped"),
        pytest.param((69_000_000, 51_000_000), (70_000_000, 50_000_000), None, id="moved away and back"),
        pytest.param((10_000_000, 51_000_000), (11_000_000, 50_000_000), None, id="moved away"),
        pytest.param(("", ""), ("n/a", "n/a"), None, id="no numbers"),
    ],
)
def test_a_stop_counts_only_while_the_file_system_stayed(mount, unit, expected):
    assert parse_unit_stops(shown(mount, unit)) == ([UnitStop("smbd.service", *expected, 100)] if expected else [])


def test_no_answer_is_no_stop():
    assert parse_unit_stops("") == []
