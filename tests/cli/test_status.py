"""What `status` says while something hangs: since when, why, and what to type."""

from __future__ import annotations

import io
import re
from pathlib import Path

import pytest
from attrs import evolve

from orchestrator.cli.status_report import status_to_json
from orchestrator.config import Config
from states.health.take_over_readiness import take_over_to_promise
from states.model.facts import ClusterFacts, LayerFact, PendingFenceFact
from states.model.state_enums import ConnectionState, Direction, Layer
from tests.support.stack_cluster import ONE, OTHER, away, facts_of, loaded, with_layer
from tests.support.status_text import print_status_of


def frozen(config: Config, said: str = "", since: float = 566.0) -> ClusterFacts:
    """One node waits until the other is off; both times are its own clock's."""
    seen = away(facts_of(config))
    node = seen.node(ONE).with_layer(LayerFact("mount opt", Layer.HUNG, "its lockspace is stopped", 570.0))
    node = node.with_side("r0", node.side("r0").changed(connection=ConnectionState.CONNECTING))
    return seen.with_node(evolve(node, uptime=600.0, ended=600.0, fencing=(PendingFenceFact(OTHER, since, said),)))


def drawn(config: Config, facts: ClusterFacts) -> str:
    out = io.StringIO()
    print_status_of(config, facts, out)
    return out.getvalue()


def test_what_hangs_and_who_waits_for_whom_is_said_with_the_time(tmp_path: Path) -> None:
    config = loaded(tmp_path)
    text = drawn(config, frozen(config, "fence_ipmilan off failed: Unable to connect"))
    assert re.search(
        rf"{ONE}: the mount of opt hangs since \d\d:\d\d:\d\d UTC \(30 s\): its lockspace is stopped", text
    ), text
    assert re.search(
        rf"{ONE} waits until {OTHER} is off, since \S+ UTC \(34 s\): fence_ipmilan off failed: Unable to connect\n",
        text,
    )
    assert f"orchestrate fence-ack {OTHER}" in text


def test_no_winner_is_promised_while_both_nodes_run_and_have_lost_each_other(tmp_path: Path) -> None:
    config = loaded(tmp_path)
    goal, lost = config.build_goal(Direction.UP), frozen(config)
    assert take_over_to_promise(goal, lost) == (OTHER, ONE)
    other = facts_of(config).node(OTHER)
    cut = lost.with_node(other.with_side("r0", other.side("r0").changed(suspended=True)))
    assert take_over_to_promise(goal, cut) is None
    assert f"{ONE} and {OTHER} have lost each other" in " ".join(drawn(config, cut).split())


def test_where_no_agent_failed_the_human_is_asked_once_the_fence_is_overdue(tmp_path: Path) -> None:
    config = loaded(tmp_path)
    assert "Leave the power of both alone" in drawn(config, frozen(config))
    text = drawn(config, frozen(config, since=400.0))
    assert text.endswith(f"type next: orchestrate fence {OTHER}\n")


def test_a_healthy_cluster_waits_for_nobody(tmp_path: Path) -> None:
    config = loaded(tmp_path)
    text = drawn(config, facts_of(config))
    assert "waits until" not in text
    assert "Hung" not in text


def test_a_layer_that_is_down_because_of_a_lower_one_is_explained_only_on_demand(tmp_path: Path) -> None:
    config = loaded(tmp_path)
    facts = with_layer(facts_of(config), "dlm", Layer.DOWN, "dlm does not run", (ONE,))
    facts = with_layer(facts, "lvmlockd", Layer.DOWN, "no locks", (ONE,))
    assert f"{ONE}: the lock manager is down: dlm does not run" in drawn(config, facts)
    assert "no locks" not in drawn(config, facts)
    out = io.StringIO()
    print_status_of(config, facts, out, why=True)
    assert f"{ONE}: LVM's lock daemon is down: no locks" in out.getvalue()


def test_scripts_are_told_the_same(tmp_path: Path) -> None:
    config = loaded(tmp_path)
    document = status_to_json(config, frozen(config, "no answer"), {})
    nodes = document["nodes"]
    assert isinstance(nodes, dict)
    assert nodes[ONE]["not_up"]["mount opt"] == "its lockspace is stopped"
    assert nodes[OTHER]["not_up"] == {}
    assert nodes[ONE]["hung"] == {"mount opt": {"why": "its lockspace is stopped", "seconds": 30.0}}
    assert nodes[ONE]["fencing"] == [{"node": OTHER, "seconds": 34.0, "said": "no answer"}]
    assert nodes[OTHER]["hung"] == {}


class Terminal(io.StringIO):
    """It has as many columns as $COLUMNS says."""

    def isatty(self) -> bool:
        return True


def test_on_eighty_columns_both_nodes_have_their_whole_names(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    config, out = loaded(tmp_path), Terminal()
    print_status_of(config, facts_of(config), out)
    row = next(line for line in out.getvalue().splitlines() if "DualPrimary" in line)
    assert ONE in row
    assert all(word in out.getvalue() for word in (OTHER, "Connected", "UpToDate"))
    assert "…" not in out.getvalue()
