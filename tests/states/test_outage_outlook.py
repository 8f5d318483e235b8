"""The page's first line in an outage."""

import pytest

from states.abilities.repair.plan import RepairPolicies
from states.health.problem_kinds import NOT_SERVED
from states.health.take_over_alarms import soften_alarms_during_take_over
from states.health.what_if import Forecaster
from states.model.problem import ClientsOf, Problem
from states.watch.cluster_snapshot import ClusterSnapshot
from states.watch.outage_outlook import outage_outlook
from tests.states.on_nodes_support import GOAL, ONE, OTHER, SERVING, installed, lost, with_tickets

LOST = lost(with_tickets(installed(SERVING)), ONE)
ALARMS = (Problem(NOT_SERVED, ClientsOf("r0"), "no client is served"),)


@pytest.mark.parametrize(
    ("facts", "alarms", "repairing", "must_act"),
    [
        (LOST, (), True, False),
        (LOST, soften_alarms_during_take_over(ALARMS, ONE, OTHER), True, False),
        (LOST, ALARMS, True, True),
        (LOST, (), False, None),
        (lost(installed(SERVING), ONE), (), True, None),
    ],
)
def test_only_a_repair_that_leads_to_service_lets_the_owner_rest(facts, alarms, repairing, must_act):
    snapshot = ClusterSnapshot("nas", 0, GOAL, facts, alarms=alarms, repairing=repairing)
    outlook = outage_outlook(snapshot, Forecaster(GOAL, facts, RepairPolicies(), None, 3))
    assert (outlook.must_act, f"{OTHER} will serve in about" in outlook.words) == (must_act, must_act is False)
