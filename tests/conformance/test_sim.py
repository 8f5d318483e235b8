"""The simulator does what the recorded traces of real kernels say."""

from __future__ import annotations

from pathlib import Path

import pytest

from fixtures.conformance import traces
from fixtures.conformance.scenarios import SCENARIOS
from fixtures.conformance.sim_stage import play_simulated
from fixtures.conformance.stage import NODES

RECORDED = sorted(path.stem for path in traces.FOLDER.glob("*.txt"))

DIFFERS: dict[str, str] = {}
"""Scenarios in which the simulator is known to be wrong, and in what. Strict: one that is mended has to leave this
list."""


def cases() -> list[object]:
    """Every recorded scenario."""
    found: list[object] = []
    for name in RECORDED:
        marks = [pytest.mark.xfail(reason=DIFFERS[name], strict=True)] if name in DIFFERS else []
        found.append(pytest.param(name, marks=marks))
    return found


@pytest.mark.parametrize("name", cases())
def test_the_simulator_does_what_was_recorded(name: str, tmp_path: Path) -> None:
    difference = traces.difference(name, play_simulated(SCENARIOS[name], tmp_path))
    assert not difference, "\n".join(difference)


@pytest.mark.parametrize("name", [name for name, one in SCENARIOS.items() if one.three and name != "three_up_and_down"])
def test_with_a_tie_breaker_both_disks_end_alike(name: str, tmp_path: Path) -> None:
    """Those without a recorded trace, too. What the victim of a forced split brain wrote is in its archive alone."""
    lines = play_simulated(SCENARIOS[name], tmp_path, seed=1)
    one, other = (
        [line.removeprefix(f"> {node}: ") for line in lines if line.startswith(f"> {node}: block")] for node in NODES
    )
    assert one == other
    assert one
    assert not [line for line in one if line.endswith("holds ''")]
    assert any("SplitBrain" in line for line in lines) is (name == "three_forced_apart")
