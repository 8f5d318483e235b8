"""Seeds with faults: no harm, faults enough, the same thing every time."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from functools import partialmethod
from pathlib import Path

import pytest
from click.testing import CliRunner

from fixtures.sim.__main__ import Totals, load, main
from fixtures.sim.bringup import bring_up
from fixtures.sim.runs import Operator
from fixtures.sim.seeds import run_seed
from fixtures.sim.world import Tempo
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.transport import CommandExited, Outcome
from states.model.facts import DrbdGeneration
from states.model.state_enums import Direction

SEEDS = 50


@pytest.fixture(scope="module")
def totals(tmp_path_factory: pytest.TempPathFactory) -> Totals:
    """What `make sim` does, on every core."""
    state = tmp_path_factory.mktemp("seeds") / "state.json"
    argv = [sys.executable, "-m", "fixtures.sim", "--seeds", str(SEEDS), "--keep-going", "--state", state]
    done = subprocess.run(argv, capture_output=True, text=True)
    assert "violations" in done.stdout, done.stdout + done.stderr
    return load(state, 0)


@pytest.mark.timeout(1200)
def test_no_seed_does_harm(totals: Totals) -> None:
    assert totals.harmed == []
    assert totals.seeds == SEEDS


@pytest.mark.parametrize("seed", [2680, 4752, 7680, 7717])
def test_seeds_that_once_misled_the_judges(seed: int) -> None:
    """Both disks gone; old data given back to a Primary by hand, then a crash (twice); neither disk whole."""
    assert run_seed(seed).harms == ()


def test_the_faults_are_not_tame(totals: Totals) -> None:
    assert totals.faults / totals.seeds >= 10
    assert {"0", "3", "137"} <= set(totals.codes), "runs that reach, that refuse, that are killed"


def test_most_seeds_reach_the_goal_and_some_are_refused(totals: Totals) -> None:
    assert totals.seeds / 3 < totals.ended["reached"] < totals.seeds


def test_a_seed_is_the_same_twice() -> None:
    one, other = run_seed(3, keep=True), run_seed(3, keep=True)
    assert one.lines == other.lines
    assert one.trace == other.trace
    assert len(one.lines) > 50


def test_a_seed_is_the_same_whatever_the_hash_seed() -> None:
    script = "from fixtures.sim.seeds import run_seed; print([run_seed(seed).trace for seed in (1, 3, 8)])"
    seen = set()
    for hashes in ("0", "1", "4711"):
        env = {**os.environ, "PYTHONHASHSEED": hashes}
        seen.add(
            subprocess.run([sys.executable, "-c", script], env=env, capture_output=True, text=True, check=True).stdout
        )
    assert len(seen) == 1


def test_a_node_that_cannot_write_down_what_is_wanted_of_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Its shell was killed: the run ends with a sentence and exit 4, not as a bug."""

    async def killed(remote: NodeScriptRunner, node: str, words: str, mark: str = "maintenance") -> Outcome:
        return CommandExited(137, b"", b"")

    monkeypatch.setattr(NodeScriptRunner, "set_maintenance_mark", killed)
    monkeypatch.setattr(Operator, "run", partialmethod(Operator.run, Direction.DOWN))
    said = bring_up(tmp_path)
    assert said.code == 4
    assert "/var/lib/orchestrate" in said.text
    assert all(f"{name}: its shell ended with exit 137" in said.text for name in ("linux-nas01", "linux-nas02"))


@pytest.mark.parametrize("generation", [DrbdGeneration.V84, DrbdGeneration.V9])
def test_blank_disks_are_brought_up(tmp_path: Path, generation: DrbdGeneration) -> None:
    said = bring_up(tmp_path, 1, generation)
    assert (said.code, said.text) == (0, "")
    assert said.sent[-1] == "promote:r0:linux-nas02"


def test_a_copy_that_takes_longer_than_the_stall_limit_is_not_stalled(tmp_path: Path) -> None:
    """Only one node's counter is read while blocks are copied: the other's old count must not hide the progress."""
    said = bring_up(tmp_path, 1, tempo=Tempo(meet=(0.02, 0.1), cell=(15.0, 25.0)))
    assert (said.code, said.text) == (0, "")


def test_a_long_run_is_resumed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    # a figure, with which `totals` ends as well
    monkeypatch.setattr("fixtures.sim.__main__.bring_ups", lambda count: 1.0)
    state = tmp_path / "state.json"
    for expected in (20, 40):
        done = CliRunner().invoke(
            main, ["--seeds", "20" if expected == 20 else "40", "--jobs", "1", "--state", str(state)]
        )
        assert done.exit_code == 0, done.output
        assert json.loads(state.read_text())["next"] == expected
        assert json.loads(state.read_text())["seeds"] == expected
