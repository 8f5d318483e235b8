"""A supervisor takes the addresses from a node on which they take no connections, although ctdb is content."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from attrs import evolve

from orchestrator.cli import up_down
from orchestrator.cli.status import status_to_json
from orchestrator.drbd.forecasts import build_forecaster
from orchestrator.errors import RefusedError
from orchestrator.file_server.ctdb.parse import recorded_move
from orchestrator.file_server.ctdb.steps import record_move_argv
from orchestrator.text.output_sections import OutputSections
from states.abilities.repair.limits import RepairHistory
from states.abilities.repair.plan import RepairPolicies, decide_repair
from states.model.address_move import AddressMove
from states.model.goal import RunLedger
from states.model.service_checks import CheckHistory, CheckOutcome, CheckReply, CheckRound, CheckRoute
from states.planning.plan import build_plan
from tests.layers.ctdb.facts_support import TEXT, A, B, seen
from tests.support.stack_cluster import ONE, OTHER, goal_of, loaded

TO_ONE, TO_OTHER = CheckRoute(A, "r0", ONE, OTHER, of_ctdb=True), CheckRoute(B, "r0", OTHER, ONE, of_ctdb=True)
TAKEN_AWAY = AddressMove(ONE, (A,), unreached=True)


@pytest.fixture
def config(tmp_path):
    return loaded(tmp_path, TEXT)


def fault(route=TO_ONE, heard=CheckOutcome.SILENT, seconds=70, pinged=True):
    """One cycle passes, and then one fails every five seconds."""
    history = CheckHistory()
    for at in range(0, seconds, 5):
        reply = CheckReply("port 445", heard if at else CheckOutcome.PASSED, automatic=True)
        found = CheckRound(route, route.service, (reply,), pinged, neighbour_answered=True)
        history = history.with_round(found, 60, at, dark=False)
    assert history.lasting_fault is not None
    return history.lasting_fault


def repair(config, facts, *faults, policy="repair"):
    goal = goal_of(config, hand_over=False)
    return decide_repair(RepairPolicies(policy), goal, facts, RunLedger(), RepairHistory(), 0, failing=faults).repair


@pytest.mark.parametrize(
    "how", [{}, {"heard": CheckOutcome.REFUSED}, {"pinged": False}], ids=["dropped", "rejected", "all is dropped"]
)
def test_the_other_node_gets_the_addresses(config, how):
    plan = build_plan(repair(config, seen(config), fault(**how)).goal, seen(config))
    assert set(plan.after.node(OTHER).layer("addresses").held) == {A, B}
    _, written = record_move_argv(SimpleNamespace(step=plan.items[0].step))
    assert recorded_move(OutputSections.parse(f"==addresses-moved\n{written}\n")) == TAKEN_AWAY


@pytest.mark.parametrize("how", [{"seconds": 55}, {"heard": CheckOutcome.HUNG}], ids=["not for long", "smbd hangs"])
def test_what_ctdb_may_still_find_is_left_to_it(config, how):
    assert repair(config, seen(config), fault(**how)) is None


def test_nothing_moves_to_a_node_that_may_have_the_fault_itself(config):
    assert repair(config, seen(config), fault(), fault(TO_OTHER, seconds=25)) is None
    assert repair(config, seen(config, ((A, B), ())), fault()) is None


def test_nothing_moves_against_the_owners_wish(config):
    facts = seen(config)
    assert repair(config, facts, fault(), policy="observe") is None
    for node in facts.nodes:
        assert repair(config, facts.with_node(evolve(node, maintenance="new memory")), fault()) is None
    moved_meanwhile = seen(config, ((A, B), ()), (AddressMove(OTHER, (B,)),) * 2)
    assert not build_plan(repair(config, facts, fault()).goal, moved_meanwhile).items


def test_a_warning_stands_and_no_take_over_is_promised_until_the_advised_move_back(config):
    facts = seen(config, ((), (A, B)), (TAKEN_AWAY, TAKEN_AWAY))
    assert build_forecaster(config, facts).node_dies(OTHER).sentence == (
        f"If {OTHER} dies now, clients may have no server: they did not reach {ONE} when it last served."
    )
    (alarm,) = status_to_json(config, facts, {})["alarms"]
    assert (alarm["code"], alarm["about"], alarm["severity"]) == ("addresses-taken-away", ONE, "warning")
    assert not status_to_json(config, build_plan(goal_of(config, empties=""), facts).after, {})["alarms"]


def test_an_update_does_not_send_the_clients_back_and_down_warns(config):
    facts = seen(config, ((), (A, B)), (TAKEN_AWAY, TAKEN_AWAY))
    with pytest.raises(RefusedError, match="orchestrate move --back"):
        up_down.stop_node(config, OTHER, facts, None, None)
    assert f"did not reach {ONE}" in up_down._why_stop_ends_serving(config, facts, OTHER)
