"""The page's first line in an outage, and what the alarms say of it."""

import pytest
from attrs import evolve

from fixtures.situations import changed_side
from states.health.assessment import Assessment
from states.health.problem_kinds import NOT_SERVED
from states.health.take_over_readiness import (
    lost_node_and_successor,
    soften_alarms_during_take_over,
    wait_for_take_over,
)
from states.health.what_if import Forecaster
from states.model.facts import LayerFact
from states.model.problem import ClientsOf, Problem
from states.model.state_enums import Layer, Node
from states.planning.repair.plan import RepairPolicies
from states.watch.alarm_timing import TAKE_OVER_SECONDS, soften_for_onlooker
from states.watch.cluster_health import outage_outlook
from states.watch.cluster_snapshot import ClusterSnapshot, StateTransition
from tests.states.on_nodes_support import GOAL, ONE, OTHER, SERVING, installed, lost, with_tickets

LOST = lost(with_tickets(installed(SERVING)), ONE)
ALARMS = (Problem(NOT_SERVED, ClientsOf("r0"), "no client is served"),)


@pytest.mark.parametrize(
    ("facts", "alarms", "repairing", "must_act"),
    [
        (LOST, (), True, False),
        (LOST, soften_alarms_during_take_over(ALARMS, wait_for_take_over(ONE, OTHER)), True, False),
        (LOST, ALARMS, True, True),
        (LOST, (), False, None),
        (lost(installed(SERVING), ONE), (), True, None),
    ],
)
def test_only_a_repair_that_leads_to_service_lets_the_owner_rest(facts, alarms, repairing, must_act):
    snapshot = ClusterSnapshot("nas", 0, GOAL, facts, alarms=alarms, repairing=repairing)
    outlook = outage_outlook(snapshot, Forecaster(GOAL, facts, RepairPolicies(), None, 3))
    assert (outlook.must_act, f"{OTHER} will serve in about" in outlook.words) == (must_act, must_act is False)


def test_nobody_is_sent_to_a_next_step_while_a_command_runs():
    snapshot = ClusterSnapshot("nas", 0, GOAL, LOST, alarms=ALARMS)
    outlook = outage_outlook(snapshot, Forecaster(GOAL, LOST, RepairPolicies(), None, 3), command_runs=True)
    assert (outlook.must_act, "Wait" in outlook.words) == (None, True)


@pytest.mark.parametrize(
    ("before", "seconds", "must_act"),
    [(Node.REACHABLE, 4, None), (Node.REACHABLE, TAKE_OVER_SECONDS, True), (None, 4, True)],
)
def test_an_onlooker_waits_only_for_a_take_over_that_has_just_begun(before, seconds, must_act):
    gone = StateTransition(0, ONE, before, Node.UNREACHABLE, None)
    snapshot = ClusterSnapshot("nas", seconds, GOAL, LOST, moves=(gone,))
    snapshot = evolve(snapshot, alarms=soften_for_onlooker(RepairPolicies(), snapshot, ALARMS))
    assert outage_outlook(snapshot, Forecaster(GOAL, LOST, RepairPolicies(), None, 3)).must_act is must_act


def without_disk(facts, node, **changes):
    side = changed_side(facts.node(node).side("r0"), {"disk": "Diskless", **changes})
    return facts.with_node(facts.node(node).with_side("r0", side))


def test_nobody_is_told_to_wait_for_a_node_that_has_no_disk_or_needs_a_reboot():
    assert lost_node_and_successor(GOAL, LOST) == (ONE, OTHER)
    assert lost_node_and_successor(GOAL, without_disk(LOST, OTHER)) is None
    withdrawn = LOST.node(OTHER).with_layer(LayerFact("mount files", Layer.HUNG, needs_reboot=True))
    assert lost_node_and_successor(GOAL, LOST.with_node(withdrawn)) is None


def test_a_primary_without_a_disk_and_a_peer_is_not_called_served():
    facts = without_disk(LOST, OTHER, role="Primary")
    said = [one.what for one in Assessment(GOAL, facts).problems]
    assert "r0 is Primary, but has no good disk" in said
    assert not [one for one in said if "is served" in one]
