"""A supervisor takes the addresses from a node on which they take no connections, although ctdb is content."""

from __future__ import annotations

from types import SimpleNamespace

import anyio
import pytest
from attrs import evolve

from orchestrator.cli.status_report import status_to_json
from orchestrator.drbd.forecasts import build_forecaster
from orchestrator.errors import RefusedError
from orchestrator.layers.profiles import expected_stack
from orchestrator.node.records import alarms_line, parse_supervisor_lock
from orchestrator.subjects.ctdb.layers import record_move_argv
from orchestrator.subjects.ctdb.parse import recorded_move
from orchestrator.subjects.exports.layers import SUBJECT
from orchestrator.subjects.service import run_health_checks
from orchestrator.subjects.up_down.down import why_stop_ends_serving
from orchestrator.subjects.up_down.restart import node_stopper
from orchestrator.text.output_sections import OutputSections
from states.health.assessment import Assessment
from states.health.unserved import address_alarms
from states.model.address_move import AddressMove, Unreached
from states.model.goal import RunLedger
from states.model.service_checks import (
    CheckHistory,
    CheckOutcome,
    CheckReply,
    CheckRound,
    CheckRoute,
    facts_with_failed_checks,
)
from states.planning.plan import build_plan
from states.planning.repair.limits import RepairHistory
from states.planning.repair.plan import RepairPolicies, decide_repair
from states.watch.alarm_timing import AlarmTimer, Moment
from states.watch.supervisor_decision import decide_alarms_and_repair
from tests.ctdb.facts_support import TEXT, A, B, seen
from tests.support.jobs import invocation_of
from tests.support.stack_cluster import ONE, OTHER, goal_of, loaded

TO_ONE, TO_OTHER = CheckRoute(A, "r0", ONE, OTHER, of_ctdb=True), CheckRoute(B, "r0", OTHER, ONE, of_ctdb=True)
TAKEN_AWAY = AddressMove(ONE, (A,), Unreached.SMB)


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
        anyio.run(node_stopper(invocation_of(config)).stop, OTHER, facts)
    assert f"did not reach {ONE}" in anyio.run(why_stop_ends_serving, invocation_of(config), facts, OTHER)


def test_status_believes_a_closed_port_once_the_supervisor_does(config, monkeypatch):
    async def ask(remote, facts, route, patience):
        heard = CheckOutcome.SILENT if route == TO_ONE else CheckOutcome.PASSED
        return CheckRound(route, route.service, (CheckReply("port 445", heard, automatic=True),), pinged=True)

    def answer(*faults):
        facts = seen(config)
        alarms = list(address_alarms(facts_with_failed_checks(goal_of(config), facts, faults), frozenset()))
        leader = parse_supervisor_lock(f"holder 1 digest\n{alarms_line(alarms).partition(' ')[2]}")
        facts = facts.with_node(evolve(facts.node(ONE), watcher=leader))
        facts = anyio.run(run_health_checks.add_health_check_results, SimpleNamespace(config=config), facts)
        return status_to_json(config, facts, {})["served"]["answer"]

    monkeypatch.setattr(run_health_checks, "run_health_check_round", ask)
    assert (answer(), answer(fault())) == ("yes", "partly")


@pytest.fixture
def without_nfs(tmp_path):
    """A start that has failed leaves no record of the exports."""
    config = loaded(tmp_path, f'{TEXT}\n[export.work]\nwrite = ["10.99.0.0/24"]\n')
    said, facts = OutputSections.parse("==nfs-missing\n==prepared\n"), seen(config)
    fact = SUBJECT.layers["exports"].read("exports", said, expected_stack(config, ONE))
    return config, facts.with_node(facts.node(ONE).with_layer(fact))


def decided(config, facts, history):
    return decide_alarms_and_repair(RepairPolicies(), goal_of(config, hand_over=False), facts, RunLedger(), history, 0)


def test_files_are_not_called_served_without_the_nfs_server(without_nfs):
    said = status_to_json(*without_nfs, {})
    assert said["served"]["answer"] == "partly"
    assert said["served"]["summary"].startswith(f"NFS clients of {A} are not served.")
    assert ("nfs-unserved", "critical") in {(one["code"], one["severity"]) for one in said["alarms"]}


def test_only_a_lasting_loss_of_nfs_calls_the_owner_and_a_repair_does_not_delay_that(without_nfs):
    config, facts = without_nfs
    decision, timer = decided(config, facts, RepairHistory()), AlarmTimer(RepairPolicies())
    for now, is_raised in ((0, False), (40, False), (50, True)):
        moment = Moment(Assessment(goal_of(config), facts), decision, now, unsettled=True)
        standing = timer.standing_alarms(moment, {}, confirmed=decision.alarms).values()
        assert ("nfs-unserved" in {one.code for one in standing}) is is_raised


def test_the_addresses_move_only_after_the_nfs_server_was_started_in_vain(without_nfs):
    config, facts = without_nfs
    history = RepairHistory()
    for _ in range(history.limit):
        (item,) = build_plan(decided(config, facts, history).repair.goal, facts).items
        assert (item.step.layer, item.node) == ("exports", ONE)
        history = history.with_steps_sent(((item.step.key, item.step.stack_machine),), 0)
    after = build_plan(decided(config, facts, history).repair.goal, facts).after.node(OTHER).layer("addresses")
    assert (set(after.held), after.moved) == ({A, B}, AddressMove(ONE, (A,), Unreached.NFS))
