"""The first line of `status`: whether files are served, and by which node."""

from __future__ import annotations

from pathlib import Path

import pytest
from attrs import evolve

from fixtures.situations import ONE, OTHER, Situation, pair, situations
from orchestrator.cli.status_report import status_to_json
from orchestrator.text.wrap_text import one_sentence_per_line, wrap_to_width
from states.health.serving_summary import ServingState, ServingSummary, summarize_serving
from states.health.unserved import LOCKS_WAIT, facts_with_probed_outages
from states.model.facts import ClusterFacts, PendingFenceFact
from states.model.problem import Problem
from states.model.state_enums import Layer
from tests.support.stack_cluster import PLAIN, away, blank, facts_of, goal_of, loaded, off, with_layer, with_side

DRBD = PLAIN.partition("[filesystem")[0]


@pytest.fixture
def of_stack(tmp_path: Path):
    config = loaded(tmp_path)

    def ask(change=lambda seen: seen) -> ServingSummary:
        return summarize_serving(goal_of(config), change(facts_of(config)))

    return ask


def of(name: str) -> ServingSummary:
    """The answer for one of the recorded situations."""
    case: Situation = next(case for case in situations() if case.name == name)
    return summarize_serving(case.goal, case.facts)


def test_a_healthy_cluster_is_served_by_both(of_stack) -> None:
    found = of_stack()
    assert (found.answer, found.nodes) == (ServingState.YES, (ONE, OTHER))
    assert found.summary == f"Files are served by {ONE} and {OTHER}."


def test_files_that_hang_are_named_first_and_once(of_stack) -> None:
    found = of_stack(lambda seen: facts_with_probed_outages(seen, [Problem(LOCKS_WAIT, "nas", "")] * 2))
    assert (found.answer, found.is_running) == (ServingState.PARTLY, True)
    assert found.summary == f"Some files hang. Files are served by {ONE} and {OTHER}."


def test_a_node_that_is_down_does_not_serve(of_stack) -> None:
    found = of_stack(lambda seen: with_layer(seen, "samba", Layer.DOWN, nodes=(OTHER,)))
    assert (found.answer, found.nodes) == (ServingState.YES, (ONE,))
    assert "Samba is down" in found.summary


def test_a_node_that_cannot_be_reached_may_be_serving(of_stack) -> None:
    found = of_stack(away)
    assert (found.answer, found.nodes) == (ServingState.YES, (ONE,))
    assert f"{OTHER} may be serving" in found.summary
    assert "may be serving" not in of_stack(off).summary  # that one is known to be off


def test_what_waits_for_fencing_serves_nothing(of_stack) -> None:
    def frozen(seen: ClusterFacts) -> ClusterFacts:
        seen = off(seen)
        return seen.with_node(evolve(seen.node(ONE), fencing=(PendingFenceFact(OTHER, 1.0),)))

    found = of_stack(frozen)
    assert (found.answer, found.nodes) == (ServingState.NO, ())
    assert "IO is frozen" in found.summary


def test_nothing_up(of_stack, tmp_path: Path) -> None:
    config = loaded(tmp_path)
    found = summarize_serving(goal_of(config), blank(config))
    assert (found.answer, found.nodes) == (ServingState.NO, ())
    assert "the mount of opt is down" in found.summary


def test_what_is_not_known_is_not_called_served(of_stack) -> None:
    unseen = of_stack(lambda seen: away(away(seen), ONE))
    unread = of_stack(lambda seen: with_layer(seen, "samba", Layer.UNKNOWN))
    half = of_stack(lambda seen: away(with_layer(seen, "mount opt", Layer.DOWN)))
    assert [one.answer for one in (unseen, unread, half)] == [ServingState.UNKNOWN] * 3
    assert not any(one.nodes for one in (unseen, unread, half))


def test_in_a_split_brain_each_node_has_its_own_version() -> None:
    for name in ("down-from-split-brain", "recover-stack"):
        assert "split brain" in of(name).summary


def test_with_drbd_alone_a_primary_can_use_the_data(tmp_path: Path) -> None:
    goal = goal_of(loaded(tmp_path, DRBD))
    assert summarize_serving(goal, pair()).summary == f"The data can be used on {ONE} and {OTHER}."
    assert summarize_serving(goal, pair("down")).answer is ServingState.NO
    assert of("v9-frozen-by-quorum").answer is ServingState.NO
    assert of("unreachable-both").answer is ServingState.UNKNOWN


def test_a_primary_without_a_disk_reads_from_its_peer(tmp_path: Path) -> None:
    goal = goal_of(loaded(tmp_path, DRBD))
    diskless = with_side(pair(), ONE, disk=type(pair().node(ONE).side("r0").disk).DISKLESS)
    assert summarize_serving(goal, diskless).nodes == (ONE, OTHER)


def test_no_situation_calls_an_unseen_node_serving() -> None:
    for case in situations():
        for name in summarize_serving(case.goal, case.facts).nodes:
            assert case.facts.node(name).reachable, case.name


def test_scripts_are_told_the_same(tmp_path: Path) -> None:
    config = loaded(tmp_path)
    assert status_to_json(config, facts_of(config), {})["served"] == {
        "answer": "yes",
        "nodes": [ONE, OTHER],
        "summary": f"Files are served by {ONE} and {OTHER}.",
    }


def test_long_lines_break_between_words_and_never_within_a_command() -> None:
    text = (
        f"r0: one side gave up\n    type next: on both nodes, one after the other: `orchestrate fence-ack {OTHER}`, "
        "then look"
    )
    lines = wrap_to_width(text, 60).split("\n")
    assert all(len(line) <= 60 for line in lines)
    assert any(f"`orchestrate fence-ack {OTHER}`" in line for line in lines)
    assert lines[2].startswith("      ")
    assert " ".join(" ".join(lines).split()) == " ".join(text.split())


@pytest.mark.parametrize(
    "command", ["orchestrate recover-splitbrain r0 --plan", "drbdadm secondary r0 && drbdadm disconnect r0"]
)
def test_a_command_without_backticks_stays_on_one_line_too(command: str) -> None:
    lines = wrap_to_width(
        f"    type next: on {ONE}, stop what uses it, and after that type this: {command}; then look", 60
    ).split("\n")
    assert any(command in line for line in lines), lines


def test_each_sentence_has_a_line_and_no_full_stop_behind_its_command() -> None:
    text = (
        f"make {ONE} reachable. If it has no power: `orchestrate fence-ack {ONE}`. More: docs/split-brain.md, "
        "`suspect`."
    )
    assert one_sentence_per_line(text, "  ").split("\n") == [
        f"make {ONE} reachable",
        f"  If it has no power: `orchestrate fence-ack {ONE}`",
        "  More: docs/split-brain.md, `suspect`",
    ]
