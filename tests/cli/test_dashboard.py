"""The live screen: one picture in 80 columns and 24 lines, whatever is wrong with the cluster."""

from __future__ import annotations

import io
from pathlib import Path
from typing import Any

import pytest
from attrs import evolve
from rich.console import Console

from orchestrator.config import Config
from orchestrator.render import make_console
from orchestrator.render.dashboard import format_duration, format_utc_time, render_dashboard
from states.health.problem_kinds import SPLIT_BRAIN
from states.machines.resource import classify_pair, worst_pair
from states.model.facts import ClusterFacts
from states.model.goal import RunLedger
from states.model.problem import Problem, ProblemKind, Severity
from states.model.state_enums import (
    ConnectionState,
    Direction,
    DiskState,
    Layer,
    Node,
    ReplicationState,
    Resource,
    Role,
)
from states.watch.cluster_snapshot import ClusterSnapshot, NodeLoad, StateMachineStatus, StateTransition
from states.watch.resync_stall import ResyncProgress
from tests.support.stack_cluster import CTDB, FENCED, ONE, OTHER, away, facts_of, loaded, off, with_layer, with_side

NOW = 1_700_000_000.0
MOVES = tuple(
    StateTransition(
        NOW - 60 + number,
        f"samba on {ONE}",
        Layer.UP if number % 2 else Layer.DOWN,
        Layer.DOWN if number % 2 else Layer.UP,
        "went_down" if number % 2 else "start",
        "smbd ended",
    )
    for number in range(40)
)


@pytest.fixture(scope="module")
def config(tmp_path_factory: pytest.TempPathFactory) -> Config:
    return loaded(tmp_path_factory.mktemp("board"), CTDB)


def seen(config: Config, facts: ClusterFacts | None = None, **more: Any) -> ClusterSnapshot:
    """A picture as an observer makes it."""
    goal = config.build_goal(Direction.UP)
    snapshot = evolve(ClusterSnapshot(config.cluster.name, NOW, goal, facts or facts_of(config)), **more)
    machines = [
        StateMachineStatus(one.name, classify_pair(worst_pair(snapshot.facts, one, RunLedger())), NOW - 240)
        for one in goal.resources
    ]
    machines += [StateMachineStatus(node.name, node.state, NOW - 7200) for node in snapshot.facts.nodes]
    machines.append(StateMachineStatus(f"samba on {ONE}", snapshot.facts.node(ONE).layer("samba").state, NOW - 9000))
    return evolve(snapshot, machines=tuple(machines), followed=frozenset(config.node_names))


def drawn(snapshot: ClusterSnapshot, height: int | None = 24, width: int = 80) -> list[str]:
    out = Console(
        file=io.StringIO(), width=width, height=height or 100, force_terminal=False, highlight=False, markup=False
    )
    out.print(render_dashboard(snapshot, NOW, out, height))
    assert isinstance(out.file, io.StringIO)
    return [line.rstrip() for line in out.file.getvalue().splitlines()]


def test_a_healthy_cluster_in_80_by_24(config: Config) -> None:
    lines = drawn(seen(config, loads=(NodeLoad(ONE, (0.5, 0.4, 0.3), 4, 7),), moves=MOVES))
    text = "\n".join(lines)
    assert len(lines) <= 24
    assert max(map(len, lines)) <= 80
    assert lines[0].startswith(f"cluster NASCluster  2 of 2 nodes seen  {format_utc_time(NOW)} UTC")
    assert lines[1:3] == ["r0  DualPrimary 4 min", f"  {ONE}  Primary  UpToDate  Connected  0 KiB out of sync"]
    assert f"{ONE}  Reachable 2 h  load 0.50 on 4  7 sessions" in lines
    assert text.count(" parts are up") == 2
    assert "Samba=" not in text
    assert lines[-1] == f"{format_utc_time(MOVES[-1].at)} Samba on {ONE}: Up -> Down (went_down)  smbd ended"


def test_nobody_knows_since_when_it_is_what_it_was_at_first(config: Config) -> None:
    first = seen(config, moves=MOVES)
    first = evolve(
        first, machines=tuple(evolve(one, since=NOW - 9000 + number / 10) for number, one in enumerate(first.machines))
    )
    assert drawn(first)[1] == "r0  DualPrimary"


def test_the_moves_get_what_is_left(config: Config) -> None:
    snapshot = seen(config, moves=MOVES)
    fixed = len(drawn(evolve(snapshot, moves=())))
    for height in (fixed, fixed + 1, fixed + 2, fixed + 5, 60):
        lines = drawn(snapshot, height)
        assert len(lines) <= max(height, fixed)
        assert sum("Samba on" in line for line in lines) == min(max(0, height - fixed - 1), len(MOVES))
    assert sum("Samba on" in line for line in drawn(snapshot, None)) == len(MOVES)


def test_what_is_wrong_has_room_on_any_screen(config: Config) -> None:
    alarm = Problem(SPLIT_BRAIN, "r0", "r0: both sides have written", "each has blocks the other has not", "type this")
    snapshot = seen(config, alarms=(alarm,), moves=MOVES)
    whole = drawn(snapshot, None, 120)
    for height in (6, 8):
        lines = drawn(snapshot, height, 120)
        assert len(lines) == height
        assert lines[: height - 1] == whole[: height - 1]
        assert any("both sides have written" in line for line in lines)
        assert lines[-1].startswith("... ")
        assert "more lines" in lines[-1]


def test_what_is_wrong_is_said_with_what_to_type(config: Config) -> None:
    alone = {"connection": ConnectionState.STAND_ALONE}
    split = with_side(with_side(facts_of(config), ONE, **alone), OTHER, **alone)
    text = "\n".join(drawn(seen(config, with_layer(split, "samba", Layer.FAILED, nodes=(OTHER,)))))
    assert "StandAlone" in text
    assert "Samba=Failed" in text
    assert "type next: " in text
    alarm = Problem(SPLIT_BRAIN, "r0", "r0: both sides have written", "each has blocks the other has not", "type this")
    told = drawn(
        seen(config, split, alarms=(Problem(ProblemKind("load", Severity.NOTICE), ONE, f"{ONE} is busy"), alarm)),
        width=120,
    )
    assert told.index("critical: r0: both sides have written: each has blocks the other has not") < told.index(
        f"notice: {ONE} is busy"
    )
    assert "    type this" in told
    assert not any("type next" in line for line in told)  # an alarm says it already


def test_a_node_that_cannot_be_seen_shows_nothing_it_was(config: Config) -> None:
    lines = drawn(seen(config, away(facts_of(config))))
    assert lines[0].startswith("cluster NASCluster  1 of 2 nodes seen")
    assert f"{OTHER}  Unreachable 2 h  no route" in lines
    assert sum(" parts are up" in line for line in lines) == 1
    fenced = with_side(off(facts_of(config)), ONE, connection=ConnectionState.CONNECTING)
    assert any(f"{OTHER}  Unreachable 2 h  known to be off" in line for line in drawn(seen(config, fenced)))


def test_who_is_at_work_and_who_is_left_alone(config: Config) -> None:
    marked = seen(config, doing="repairing samba", marks=((ONE, "new fans"),), leases=((OTHER, "m:1:2"),))
    snapshot = evolve(marked, followed=frozenset({ONE}))
    lines = drawn(snapshot)
    assert lines[0].endswith("UTC  repairing samba")
    assert f"{ONE}  Reachable 2 h  maintenance: new fans" in lines
    assert any(line.startswith(f"{OTHER}  Reachable 2 h  a run is at work  sends no events") for line in lines)


def test_a_resync_has_a_bar(config: Config) -> None:
    target = with_side(
        facts_of(config),
        OTHER,
        disk=DiskState.INCONSISTENT,
        replication=ReplicationState.SYNC_TARGET,
        out_of_sync=51200,
        role=Role.SECONDARY,
    )
    progress = ResyncProgress().with_sample(0.0, 204800).with_sample(10.0, 102400)
    lines = drawn(seen(config, target, progress=(("r0", progress),)))
    assert any("━━━" in line and "50 %, 100.0 MiB left, 10.0 MiB/s, ETA 10 s" in line for line in lines)
    assert any("Inconsistent" in line and "SyncTarget" in line for line in lines)


@pytest.mark.parametrize("text", [CTDB, FENCED])
@pytest.mark.parametrize("width", [80, 100, 200])
def test_nothing_is_wider_than_the_screen(tmp_path: Path, text: str, width: int) -> None:
    config = loaded(tmp_path, text)
    facts = with_layer(
        facts_of(config), "mount opt", Layer.HUNG, "its lockspace is stopped and every program that uses it waits"
    )
    for line in drawn(seen(config, facts, moves=MOVES, doing="a long story " * 20), None, width):
        assert len(line) <= width


def test_before_anything_was_seen_it_says_so(config: Config) -> None:
    snapshot = evolve(seen(config, away(away(facts_of(config)), ONE)), machines=())
    lines = drawn(snapshot, None, 200)
    assert lines[lines.index("r0  not seen yet") + 1] == f"  {ONE}  Unknown  Unknown  Unknown"


def test_without_a_terminal_there_is_no_colour(config: Config) -> None:
    stream = io.StringIO()
    out = make_console(stream)
    out.print(render_dashboard(seen(config, moves=MOVES), NOW, out))
    assert "\x1b" not in stream.getvalue()
    assert Node.REACHABLE.value in stream.getvalue()
    assert Resource.DUAL_PRIMARY.value in stream.getvalue()


@pytest.mark.parametrize(
    ("seconds", "words"),
    [
        (0, "0 s"),
        (119, "119 s"),
        (120, "2 min"),
        (7199, "120 min"),
        (7200, "2 h"),
        (172800, "2 d"),
    ],
)
def test_spans(seconds: float, words: str) -> None:
    assert format_duration(seconds) == words
