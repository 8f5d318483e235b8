"""Two copies and a tie-breaker: what recorded nodes of DRBD 9.2.18 said, and what is made of it."""

from __future__ import annotations

import io

import pytest

from fixtures.rules import step_violation
from fixtures.situations import situations
from orchestrator.cli.status_report import status_to_json
from orchestrator.config import Config
from orchestrator.drbd.events2 import apply_drbd_event, parse_events2_line
from orchestrator.drbd.files import render_resource_file
from orchestrator.drbd.lost_bitmap import kib_lost_from_bitmap
from states.diagnosis import diagnose
from states.machines.resource import classify_pair, worst_pair
from states.model.connection_log import ConnectionLog
from states.model.facts import DrbdGeneration, NodeFacts
from states.model.fast_evolve import evolve
from states.model.goal import GoalReached, ReadySteps, RefusalKind, Refused, RunLedger, Step, Waiting
from states.model.state_enums import ConnectionState, Direction, Node, Resource
from states.model.step_kinds import Action
from states.planning.plan import build_plan
from states.subjects.quorum.table import TIE, UNTIE
from tests.states.tie_breaker_support import NAMES, ONE, OTHER, THIRD, config, says, seen, steps
from tests.support.status_text import print_status_of

__all__ = ["config"]  # fixtures


@pytest.mark.parametrize(
    ("state", "found"),
    [
        ("02-healthy", Resource.PRIMARY),
        ("05-tie-breaker-off", Resource.PRIMARY),
        ("07-primary-nas01-cut-nas02-promoted", Resource.DIVERGED),
        ("08-cable-back-both-were-primary", Resource.DIVERGED),
    ],
)
def test_the_pair_is_judged_without_its_tie_breaker(config: Config, state: str, found: Resource) -> None:
    assert classify_pair(worst_pair(seen(config, state), config.wanted_resource_state("r0"), RunLedger())) is found


def test_a_healthy_one_needs_nothing(config: Config) -> None:
    facts = seen(config, "02-healthy")
    side = facts.node(ONE).side("r0")
    assert (side.on_no_quorum, side.volume.quorum, side.tie and side.tie.state) == (
        "io-error",
        True,
        ConnectionState.CONNECTED,
    )
    assert isinstance(says(config, facts), GoalReached), says(config, facts)


def test_the_pair_serves_without_it_and_says_so(config: Config) -> None:
    said = says(config, seen(config, "05-tie-breaker-off"))
    assert isinstance(said, Refused)
    assert said.kind is RefusalKind.UNREACHABLE
    assert "works without it until another node is lost" in said.remedy


def test_the_survivor_of_a_lost_primary_takes_over(config: Config) -> None:
    """DRBD's quorum stands in for fencing: who is cut off, or off, cannot write."""
    facts = seen(config, "03-primary-nas01-off-nas02-promoted")
    # before somebody typed `drbdadm primary`
    side = evolve(facts.node(OTHER).side("r0"), role=facts.node(THIRD).side("r0").role)
    facts = facts.with_node(facts.node(OTHER).with_side("r0", side))
    assert steps(says(config, facts)) == [(Action.PROMOTE_ALONE, OTHER)]
    for less in (side.changed(quorum=False), evolve(side, on_no_quorum=""), side.with_tie(None)):
        without = facts.with_node(facts.node(OTHER).with_side("r0", less))
        said = says(config, without)
        assert not isinstance(said, ReadySteps) or Action.PROMOTE_ALONE not in {step.kind for step in said.steps}
        step = Step(Action.PROMOTE_ALONE, OTHER, "r0")
        refused = step_violation(without, step, config.wanted_resource_state("r0"), config.build_goal(Direction.UP))
        assert refused is not None
        assert refused.rule == "alone-needs-fenced-peer"


@pytest.mark.parametrize("state", ["07-primary-nas01-cut-nas02-promoted", "08-cable-back-both-were-primary"])
def test_the_primary_that_was_cut_off_steps_down(config: Config, state: str) -> None:
    """It has 4 KiB that the other one lacks: a write that ended with an error."""
    facts = seen(config, state)
    assert facts.node(ONE).side("r0").out_of_sync == 4
    assert (Action.DEMOTE, ONE) in steps(says(config, facts))
    waits = evolve(facts.node(ONE).side("r0"), on_no_quorum="suspend-io")  # such a write may have been confirmed since
    said = says(config, facts.with_node(facts.node(ONE).with_side("r0", waits)))
    assert not isinstance(said, ReadySteps) or (Action.DEMOTE, ONE) not in steps(said)


def test_up_leads_back_after_a_cut(config: Config) -> None:
    found = build_plan(config.build_goal(Direction.UP), seen(config, "08-cable-back-both-were-primary"))
    assert found.refused is None, found.refused
    done = [(item.step.kind, item.step.node) for item in found.items if item.step is not None]
    assert (Action.CONNECT, OTHER) in done
    assert (TIE, ONE) in done  # it had given up the tie-breaker, too
    assert (TIE, THIRD) in done
    assert (Action.DEMOTE, OTHER) not in done


def test_from_nothing_it_is_joined_before_a_side_is_promoted(config: Config) -> None:
    facts = seen(config, "02-healthy")
    for node in facts.nodes:
        side = node.side("r0")
        side = (
            side.without_further_peers().changed(configured=False, on_no_quorum="")
            if node.name == THIRD
            else side.with_tie(None).changed(on_no_quorum="")
        )
        facts = facts.with_node(node.with_side("r0", side))
    one = facts.node(ONE).side("r0")
    facts = facts.with_node(facts.node(ONE).with_side("r0", evolve(one, role=facts.node(OTHER).side("r0").role)))
    done = [
        item.step.kind for item in build_plan(config.build_goal(Direction.UP), facts).items if item.step is not None
    ]
    assert done == [TIE, TIE, TIE, Action.PROMOTE]


def test_a_primary_that_serves_alone_is_not_asked_for_a_quorum(config: Config) -> None:
    """It came up before there was a tie-breaker, and would have none."""
    facts = seen(config, "02-healthy")
    alone = facts.node(ONE).side("r0").with_tie(None).changed(on_no_quorum="", connection=ConnectionState.CONNECTING)
    facts = facts.with_node(facts.node(ONE).with_side("r0", alone)).with_node(
        NodeFacts(OTHER, Node.UNREACHABLE, why="timed out")
    )
    said = says(config, facts)
    assert not isinstance(said, ReadySteps) or (TIE, ONE) not in steps(said)


def test_it_goes_down_last(config: Config) -> None:
    done = [
        (item.step.kind, item.step.node)
        for item in build_plan(config.build_goal(Direction.DOWN), seen(config, "02-healthy")).items
        if item.step
    ]
    assert done[-1] == (UNTIE, THIRD)
    assert {Action.DEMOTE, Action.TAKE_DOWN} == {do for do, _ in done[:-1]}


def test_a_pair_of_eight_has_no_quorum(config: Config) -> None:
    facts = seen(config, "02-healthy")
    for node in facts.nodes:
        facts = facts.with_node(
            evolve(node, generation=DrbdGeneration.V84, version="8.4.11").with_side(
                "r0", node.side("r0").with_tie(None)
            )
        )
    said = says(config, facts)
    assert isinstance(said, Refused)
    assert said.rule == "quorum-unsupported"


def test_an_event_about_the_tie_breaker_is_not_about_the_pair(config: Config) -> None:
    side = seen(config, "02-healthy").node(ONE).side("r0")
    lost = parse_events2_line(
        f"change connection name:r0 peer-node-id:2 conn-name:{THIRD} connection:NetworkFailure role:Unknown"
    )
    quorum = parse_events2_line(
        "change device name:r0 volume:0 minor:1 backing_dev:/dev/ubdb disk:UpToDate client:no quorum:no"
    )
    assert lost is not None
    assert quorum is not None
    after = apply_drbd_event(lost, side)
    assert (after.connection, after.tie and after.tie.state) == (
        ConnectionState.CONNECTED,
        ConnectionState.NETWORK_FAILURE,
    )
    assert not apply_drbd_event(quorum, side).volume.quorum


def test_it_is_waited_for_until_it_is_connected(config: Config) -> None:
    facts = seen(config, "02-healthy")
    for name in (ONE, OTHER):
        side = facts.node(name).side("r0")
        assert side.tie is not None
        facts = facts.with_node(
            facts.node(name).with_side("r0", side.with_tie(evolve(side.tie, state=ConnectionState.CONNECTING)))
        )
    said = says(config, facts)
    assert isinstance(said, Waiting)
    assert said.deadline == 60


def test_status_tells_who_has_quorum(config: Config) -> None:
    facts = seen(config, "07-primary-nas01-cut-nas02-promoted")
    out = io.StringIO()
    print_status_of(config, facts, out)
    assert "linux-nas01 has no quorum" in out.getvalue()
    assert "tie-breaker" in out.getvalue()
    found = status_to_json(config, facts, {})
    # read from JSON
    assert [found["resources"]["r0"]["sides"][name]["quorum"] for name in (ONE, OTHER)] == [False, True]  # type: ignore[index]
    assert found["served"]["nodes"] == [OTHER]  # type: ignore[index]  # read from JSON


def test_its_file_names_three_nodes(config: Config) -> None:
    text = render_resource_file(config, "r0", DrbdGeneration.V9)
    assert "disk none;" in text
    assert f"hosts {' '.join(NAMES)};" in text
    assert "quorum majority;" in text
    assert "none" not in render_resource_file(config, "r0", DrbdGeneration.V84)


RECONNECTED = """\
[  149.910000] drbd r0/0 drbd1 linux-nas02: self 1BD2633C2EAE48F3:0000000000000000:510645FCC6D4B2F6:949E810A3A796FDC bits:1 flags:120
[  149.910000] drbd r0/0 drbd1 linux-nas02: peer 1BD2633C2EAE48F2:0000000000000000:510645FCC6D4B2F6:358BDDF52384F96C bits:0 flags:1120
[  149.910000] drbd r0/0 drbd1 linux-nas02: uuid_compare()=no-sync by rule=reconnected
"""
COPIED = RECONNECTED.replace("no-sync by rule=reconnected", "source-use-bitmap by rule=bitmap-self")
VERIFIED = "[  216.930000] drbd r0/0 drbd1 linux-nas02: Online verify done (total 1 sec; paused 0 sec; 204756 K/sec)\n"


@pytest.mark.parametrize(
    ("log", "kib"),
    [
        ("", 0),
        (RECONNECTED, 4),
        (RECONNECTED.replace("bits:1", "bits:0"), 0),
        (COPIED, 0),
        (RECONNECTED + VERIFIED, 0),
        (VERIFIED + RECONNECTED, 4),
    ],
)
def test_what_drbd_forgot_is_found_in_its_log(config: Config, log: str, kib: int) -> None:
    """Recorded: the cable is back, a failed write is on one disk alone, and DRBD says UpToDate, out-of-sync 0."""
    assert kib_lost_from_bitmap(log) == kib
    facts = seen(config, "02-healthy")
    facts = facts.with_node(facts.node(ONE).with_side("r0", facts.node(ONE).side("r0").changed(forgotten=kib)))
    pair = worst_pair(facts, config.wanted_resource_state("r0"), RunLedger())
    assert classify_pair(pair) is (Resource.SUSPECT if kib else Resource.PRIMARY)
    assert ("orchestrate verify r0" in diagnose(pair, facts).advice_text) is bool(kib)


SECONDARY_IS_BACK = """
drbd r0/0 drbd1 linux-nas02: self EB111C9A145EE032:0000000000000000:8E7F2ED5335DF760:0000000000000000 bits:2048 flags:20
drbd r0/0 drbd1 linux-nas02: peer EB111C9A145EE033:0000000000000000:A7731929DFCEA356:8E7F2ED5335DF760 bits:0 flags:1120
drbd r0/0 drbd1 linux-nas02: uuid_compare()=no-sync by rule=lost-quorum
"""
"""Recorded on 9.2.18 after a power cut. Both disks were the same."""


@pytest.mark.parametrize(
    ("old", "new", "kib"),
    [
        ("", "", 0),
        ("bits:0", "bits:1", 8192),
        ("bits:2048", "bits:2049", 8196),
        ("flags:20", "flags:22", 8192),
        ("flags:20", "flags:120", 8192),
        ("flags:1120", "flags:1020", 8192),
        ("EE033", "EE032", 8192),
    ],
)
def test_the_activity_log_of_a_secondary_beside_an_idle_primary_is_no_difference(old, new, kib):
    assert kib_lost_from_bitmap(SECONDARY_IS_BACK.replace(old, new)) == kib


@pytest.mark.parametrize(
    ("node", "changes"),
    [
        (0, {"out_of_sync": 4096}),
        (0, {"log": None}),
        (1, {"out_of_sync": 8196}),
        (1, {"log": ConnectionLog(parted_at=3.0)}),
    ],
)
def test_only_an_activity_log_beside_an_idle_primary_may_be_forgotten(node, changes):
    (case,) = (one for one in situations() if one.name == "v9-activity-log-beside-an-idle-primary")
    assert build_plan(case.goal, case.facts).refused is None
    seen = case.facts.nodes[node]
    refused = build_plan(
        case.goal, case.facts.with_node(seen.with_side("r0", seen.side("r0").changed(**changes)))
    ).refused
    assert "would forget the marks" in refused.evidence
