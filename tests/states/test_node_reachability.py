"""What is said about a node that does not answer, and about two that answer and do not go on."""

from __future__ import annotations

from typing import Any

import pytest
from attrs import evolve

from fixtures.situations import NAMES, WANTED, pair
from fixtures.situations.stacked import read_stack
from states.diagnosis import diagnose
from states.diagnosis.stuck_refusals import rule_and_advice_for_state
from states.health.assessment import Assessment
from states.machines.resource import worst_pair
from states.model.facts import NodeFacts, PendingFenceFact
from states.model.goal import RunLedger
from states.model.state_enums import ConnectionState, Node, Resource
from states.rules.node_reachability import refuse_unreachable_node
from tests.states.invariants_support import ATTACHED, ONE, OTHER, away, both, changed, goal


@pytest.mark.parametrize(
    ("fencing", "says", "never"),
    [
        (
            "agent",
            (
                f"To switch {OTHER} off: `orchestrate fence {OTHER}`. If {OTHER} has no power already: `orchestrate "
                f"fence-ack {OTHER}`.",
                "up --degraded",
            ),
            ("no fencing",),
        ),
        (
            "manual",
            (f"Switch {OTHER} off by hand. When it has no power: `orchestrate fence-ack {OTHER}`", "up --degraded"),
            (f"fence {OTHER}", "no fencing"),
        ),
        ("none", (f"If {OTHER} is off, switch it on", f"[node.{OTHER}.fence]"), ("orchestrate fence", "--degraded")),
    ],
)
def test_nobody_is_told_to_type_what_the_configuration_refuses(
    fencing: str, says: tuple[str, ...], never: tuple[str, ...]
) -> None:
    """`fence` needs an agent, `fence-ack` any fencing at all, and `--degraded` one of the two."""
    wanted = evolve(goal(), stack=read_stack({"fencing": fencing}, NAMES))
    seen = refuse_unreachable_node(wanted, away(ATTACHED), WANTED)
    alarms = Assessment(wanted, away(ATTACHED)).problems
    alarm = next(one for one in alarms if one.code == "node-unreachable")
    assert seen is not None
    assert [word for word in says if word not in seen.remedy] == []
    assert [word for word in never if word in seen.remedy or word in alarm.remedy] == []
    assert (alarm.advice.otherwise or alarm.advice).command[1:] == {
        "agent": ("fence", OTHER),
        "manual": ("fence-ack", OTHER),
        "none": ("up",),
    }[fencing]


@pytest.mark.parametrize("fencing", ["agent", "manual", "none"])
@pytest.mark.parametrize(
    ("link", "says"),
    [(ConnectionState.CONNECTED, "drbdadm resume-io r0"), (ConnectionState.CONNECTING, "replication network")],
)
def test_of_two_nodes_that_answer_neither_is_to_be_switched_off(fencing: str, link: ConnectionState, says: str) -> None:
    """Frozen IO, and a question that waits for an answer: the cause is named, and no command that takes a healthy node
    away."""
    wanted = evolve(goal(), stack=read_stack({"fencing": fencing}, NAMES))
    frozen = both(pair(), suspended=True, connection=link)
    frozen = frozen.with_node(evolve(frozen.node(ONE), fencing=(PendingFenceFact(OTHER, 100.0),)))
    alarms = {one.code: one for one in Assessment(wanted, frozen).problems}
    assert says in alarms["frozen"].remedy
    assert rule_and_advice_for_state(wanted, frozen, WANTED, Resource.FROZEN)[1] == alarms["frozen"].advice
    assert says in diagnose(worst_pair(frozen, WANTED, RunLedger()), frozen).advice_text
    assert [one for one in alarms.values() if "orchestrate fence" in one.remedy or "To switch" in one.remedy] == []


def test_frozen_io_that_waits_for_a_silent_node_names_it() -> None:
    frozen = away(changed(pair(), {"suspended": True, "connection": ConnectionState.CONNECTING}))
    remedies = {
        fencing: rule_and_advice_for_state(
            evolve(goal(), stack=read_stack({"fencing": fencing}, NAMES)), frozen, WANTED, Resource.FROZEN
        )[1]
        for fencing in ("agent", "none")
    }
    assert remedies["agent"].command == ("orchestrate", "fence", OTHER)
    assert (remedies["none"].machine, remedies["none"].command) == (ONE, ("drbdadm", "resume-io", "r0"))


@pytest.mark.parametrize("values", [{"answers": True}, {}])
def test_a_node_that_is_heard_of_is_not_to_be_switched_off(values: dict[str, Any]) -> None:
    """It refuses our key or a session, or DRBD talks to it: only the way to it is broken."""
    wanted = evolve(goal(), stack=read_stack({"fencing": "agent"}, NAMES))
    lost = NodeFacts(OTHER, Node.UNREACHABLE, why="no session", **values)
    seen = (changed(pair(), {"connection": ConnectionState.CONNECTING}) if values else pair()).with_node(lost)
    refused = refuse_unreachable_node(wanted, seen, WANTED)
    alarm = next(one for one in Assessment(wanted, seen).problems if one.code == "node-unreachable")
    assert refused is not None
    assert [words for words in (refused.remedy, alarm.remedy) if "fence" in words or "switch" in words] == []
