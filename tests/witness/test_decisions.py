"""What is decided for a pair with a witness: its rounds, a take-over, the installation, and what people are told."""

from __future__ import annotations

import pytest
from attrs import evolve

from fixtures.rules import row_named
from states.health.take_over_readiness import lost_node_and_successor
from states.health.what_if import Forecaster
from states.model.facts import LayerFact
from states.model.goal import RunLedger, Step
from states.model.installation import Installed
from states.model.running_config import KernelSettings
from states.model.state_enums import ConnectionState, DiskState, Layer, Role
from states.model.witness import (
    NO_WITNESS,
    GuardFacts,
    RoundOutcome,
    WatchdogKind,
    WatchdogLimit,
    WitnessFault,
    WitnessOnNode,
    winners_wait_seconds,
)
from states.planning.lost_node_advice import advice_for_lost_node
from states.planning.plan import build_plan
from states.planning.repair.plan import RepairPolicies
from states.rules.invariants import find_step_violation
from states.subjects.witness.arbiter import WITNESS
from states.subjects.witness.steps import Round
from tests.states import on_nodes_support
from tests.states.on_nodes_support import ONE, OTHER, SERVING, bare, changed, installed, lost, with_tickets

GOAL = evolve(
    on_nodes_support.GOAL,
    resources=(evolve(on_nodes_support.GOAL.resources[0], arbiter=WITNESS),),
    stack=evolve(on_nodes_support.GOAL.stack, arbiter=WITNESS),
)
GUARD = GuardFacts(WatchdogKind.HARDWARE, 5.0)
OPEN = WitnessOnNode(
    "r", wait_seconds=18, answers=True, guard=GUARD, guard_files=Installed.SAME, enrolled=Installed.SAME
)
NONE, WON, LOST = evolve(OPEN, round=""), *(evolve(OPEN, outcome=one) for one in (RoundOutcome.WON, RoundOutcome.LOST))
SILENT, GONE = evolve(OPEN, answers=False, trouble="No route to host"), evolve(OPEN, outcome=RoundOutcome.FORGOTTEN)
GIVEN = evolve(SILENT, round="given", outcome=RoundOutcome.WON)


def pair(first=OPEN, second=OPEN):
    facts = with_tickets(installed(SERVING))
    for name, own in ((ONE, first), (OTHER, second)):
        facts = changed(facts, name, {"in_force": KernelSettings(notice_seconds=4.0)}, witness=own)
    return facts


def repaired(facts):
    keys, alarms = on_nodes_support.repaired(facts, GOAL)
    return [key.replace(":r0", "") for key in keys], alarms


def with_old_handler(facts):
    return facts.with_node(facts.node(OTHER).with_layer(LayerFact("files", Layer.DOWN)))


def broken_rule(facts, row, node, round_name=""):
    found = find_step_violation(
        facts,
        Step.from_row(
            row_named(row), node, "r0", args=Round(round_name, 18) if row_named(row).step.takes is Round else None
        ),
        GOAL.resources[0],
        GOAL,
    )
    return found and found.rule


RENEWAL = [f"leave-round:{OTHER}", f"open-round:{ONE}", f"join-round:{OTHER}"]


@pytest.mark.parametrize(
    ("first", "second", "steps"),
    [
        (OPEN, OPEN, []),
        (NONE, NONE, RENEWAL[1:]),
        (OPEN, NONE, RENEWAL[2:]),
        (WON, LOST, RENEWAL),
        (LOST, WON, RENEWAL),
        (OPEN, GONE, [f"leave-round:{ONE}", *RENEWAL]),
        (evolve(GIVEN, answers=True), NONE, RENEWAL[1:]),
        (SILENT, OPEN, [f"leave-round:{OTHER}", f"give-round:{ONE}"]),
        (OPEN, SILENT, [f"leave-round:{OTHER}", f"give-round:{ONE}"]),
        (evolve(SILENT, round=""), GIVEN, [f"leave-round:{OTHER}", f"give-round:{ONE}"]),
        (GIVEN, evolve(SILENT, round=""), []),
        (evolve(OPEN, guard=evolve(GUARD, watchdog_seconds=30)), OPEN, [f"join-round:{OTHER}"]),
        (OPEN, evolve(OPEN, guard=evolve(GUARD, watchdog_seconds=30)), [f"join-round:{ONE}"]),
    ],
    ids=lambda value: "" if isinstance(value, list) else f"{value.round}-{value.outcome.value}-{value.answers}",
)
def test_the_rounds_are_brought_in_order(first, second, steps):
    assert repaired(pair(first, second))[0] == steps


@pytest.mark.parametrize(("guard", "seconds"), [(GUARD, 18), (GuardFacts(WatchdogKind.NONE), 9), (None, 9)])
def test_the_wait_follows_from_the_losers_values(guard, seconds):
    assert winners_wait_seconds(4.0, guard) == seconds


@pytest.mark.parametrize(
    ("facts", "row", "node", "rule"),
    [
        (pair(), "open_round", ONE, "one-round"),
        (pair(), "give_round", ONE, "one-round"),
        (pair(NONE, NONE), "give_round", OTHER, "one-round"),
        (pair(evolve(OPEN, round="other"), NONE), "join_round", OTHER, "one-round"),
        (changed(pair(WON, NONE), ONE, {"connection": ConnectionState.CONNECTING}), "leave_round", ONE, "round-needs-connection"),
        (changed(pair(OPEN, NONE), ONE, {"peer_disk": DiskState.DISKLESS}), "join_round", OTHER, "round-needs-connection"),
        (with_old_handler(pair(NONE, NONE)), "give_round", ONE, "round-needs-connection"),
        (lost(pair(), ONE), "fence_peer", OTHER, "witness-decides"),
        (lost(pair(), OTHER), "start_alone", ONE, "shut-out-after-boot"),
        (lost(pair(OPEN, LOST), ONE), "ask_witness", OTHER, "take-over-needs-round"),
        (pair(), "ask_witness", OTHER, "fence-the-lost-only"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)  # fmt: skip
def test_what_could_make_two_winners_is_refused(facts, row, node, rule):
    assert broken_rule(facts, row, node, "r") == rule


def test_a_take_over_asks_the_witness_first():
    assert lost_node_and_successor(GOAL, lost(pair(), ONE)) == (ONE, OTHER)
    assert repaired(lost(pair(), ONE))[0][:2] == [f"ask-witness:{OTHER}", f"promote-alone:{OTHER}"]
    assert advice_for_lost_node(GOAL, lost(pair(), ONE), RunLedger()).command == ("orchestrate", "up", "--degraded")


@pytest.mark.parametrize("own", [NONE, LOST, GONE], ids=["no round", "lost", "forgotten"])
@pytest.mark.parametrize("off", [(), (ONE,)], ids=["silent", "a person says that it is off"])
def test_a_ticket_alone_takes_nothing_over(own, off):
    facts = changed(lost(pair(OPEN, own), ONE), OTHER, off=off)
    assert repaired(facts)[0] == []
    assert lost_node_and_successor(GOAL, facts) is None
    advice = advice_for_lost_node(GOAL, facts, RunLedger())
    assert (advice.first.kind.value, bool(advice.otherwise.cost)) == ("switch-on", True)


def test_after_a_persons_word_the_witness_is_still_asked():
    assert repaired(changed(lost(pair(), ONE), OTHER, off=(ONE,)))[0][0] == f"ask-witness:{OTHER}"


@pytest.mark.parametrize("off", [(), (ONE,)], ids=["silent", "a person says that it is off"])
def test_a_witness_that_does_not_answer_is_not_advised(off):
    advice = advice_for_lost_node(GOAL, changed(lost(pair(OPEN, SILENT), ONE), OTHER, off=off), RunLedger())
    assert (advice.first.kind.value, bool(advice.otherwise.cost)) == ("switch-on", True)


def test_a_node_that_has_won_needs_no_further_answer():
    facts = lost(pair(OPEN, evolve(WON, answers=False)), ONE)
    assert advice_for_lost_node(GOAL, facts, RunLedger()).command == ("orchestrate", "up", "--degraded")


def test_the_node_that_served_last_starts_alone_without_the_witness():
    identifiers = evolve(SERVING.node(ONE).side("r0").identifiers, bitmap=0x1234)
    side = {"role": Role.SECONDARY, "identifiers": identifiers, "alone_since": 0x1234}
    facts = changed(lost(pair(evolve(SILENT, round="")), OTHER), ONE, side, tickets=())
    assert repaired(facts)[0][:2] == [f"note-peer-is-old:{ONE}", f"promote-alone:{ONE}"]
    assert repaired(changed(facts, ONE, {"alone_since": None}))[0] == []


def test_up_installs_the_witness_last_and_removes_it_again():
    kinds = [item.step.kind.value for item in build_plan(GOAL, bare(SERVING)).items]
    assert kinds[-4:] == ["start-guard"] * 2 + ["enrol-at-witness"] * 2
    assert build_plan(GOAL, pair()).items == ()
    removal = build_plan(on_nodes_support.GOAL, pair())
    assert [item.step.kind.value for item in removal.items] == ["remove-witness"] * 2
    assert {node.witness for node in removal.after.nodes} == {NO_WITNESS}


def test_forecasts_and_alarms_know_the_witness():
    def forecasts(facts):
        return {one.fault: one for one in Forecaster(GOAL, facts, RepairPolicies(), None, 3.0).all_faults()}

    well, without = forecasts(pair()), pair(GIVEN, evolve(SILENT, round=""))
    assert (well[f"{ONE} dies"].serving, well[f"{OTHER} dies"].serving) == ((OTHER,), (ONE,))
    assert 21 < well[f"{ONE} dies"].seconds < 26
    assert well[f"{OTHER} and the witness die at once"].needs_person
    assert "the witness does not answer" in forecasts(without)[f"{ONE} dies"].sentence
    assert forecasts(without)[f"{OTHER} dies"].serving == (ONE,)
    assert repaired(without)[1] == "no-witness: No route to host"
    assert "no-guard" in repaired(changed(pair(), ONE, uptime=500.0, witness=evolve(OPEN, guard=None)))[1]


@pytest.mark.parametrize(
    ("change", "said"),
    [
        ({"boot_id": "0123abcd"}, f"the witness runs on {ONE}"),
        ({"routed_through_peer": True}, f"{ONE} reaches the witness through {OTHER}"),
        ({"guard": GuardFacts(WatchdogKind.SOFTWARE, 5.0)}, "its watchdog is softdog"),
        ({"guard": evolve(GUARD, limit=WatchdogLimit.NOWAYOUT)}, "its watchdog cannot be stopped"),
        ({"answers": False, "fault": WitnessFault.REFUSES}, f"the witness refuses the login of {ONE}"),
        ({"answers": False, "fault": WitnessFault.UNFIT}, "the witness cannot record a decision"),
        ({"rewrites_keys": True}, "the witness forgets the nodes' keys"),
        ({"guard": None}, "no guard runs"),
    ],
)
def test_check_names_a_weak_set_up(change, said):
    assert list(WITNESS.findings(pair())) == []
    (finding,) = WITNESS.findings(changed(pair(evolve(OPEN, **change)), ONE, boot_id="0123-abcd"))
    assert said in finding.what
