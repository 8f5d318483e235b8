"""Definitions that somebody made by hand, on simulated nodes: used as they are, and never doubled."""

from __future__ import annotations

from pathlib import Path

from fixtures.conformance.scenarios import SCENARIOS
from fixtures.conformance.sim_stage import play_simulated


def after(lines: list[str], command: str) -> list[str]:
    """What the scenario says of the first command that begins so."""
    start = next(at for at, line in enumerate(lines) if line.startswith(f"> {command}"))
    end = next((at for at in range(start + 1, len(lines)) if lines[at].startswith(">")), len(lines))
    return lines[start + 1 : end]


def test_a_definition_in_another_file_is_used_and_drbdadm_goes_on_working(tmp_path: Path) -> None:
    said = play_simulated(SCENARIOS["defined_elsewhere"], tmp_path)
    up = after(said, "orchestrate up")
    assert up[:2] == ["  exit 0", "  from Down to DualPrimary"]
    assert not any("start-layer:config" in line for line in up)
    assert after(said, "linux-nas01: test -e /etc/drbd.d/r0.res") == ["  exit 1"]
    assert after(said, "linux-nas01: drbdadm dump r0") == ["  exit 0"]
    assert after(said, "orchestrate up --apply-config")[0] == "  exit 0"
    assert after(said, "orchestrate down")[0] == "  exit 0"


def test_nothing_is_written_beside_another_resource_on_the_same_disk(tmp_path: Path) -> None:
    said = play_simulated(SCENARIOS["defined_under_another_name"], tmp_path)
    assert after(said, "orchestrate up --apply-config")[0] == "  exit 3, refused: keep-definition"
    assert after(said, "linux-nas01: test -e /etc/drbd.d/r0.res") == ["  exit 1"]
    assert after(said, "linux-nas02: drbdadm dump data") == ["  exit 0"]


def test_where_drbdadm_can_read_nothing_nothing_is_written(tmp_path: Path) -> None:
    said = play_simulated(SCENARIOS["defined_twice"], tmp_path)
    assert after(said, "linux-nas01: drbdadm dump r0") == ["  exit 10"]
    assert after(said, "orchestrate up --apply-config")[0] == "  exit 3, refused: keep-definition"
