"""Forecast, rehearsal, drill and history where both nodes serve."""

from __future__ import annotations

import io
from types import SimpleNamespace
from unittest import mock

import anyio
import pytest
import trio.testing
from attrs import evolve

from orchestrator.drbd.forecasts import build_forecaster, forecasts_to_json
from orchestrator.node.records import format_drill_record, parse_node_records
from orchestrator.subjects.drill.run import Drill
from orchestrator.subjects.rehearsal.record import format_record, parse_record
from orchestrator.subjects.rehearsal.trials import Pace, trials_of_node
from orchestrator.supervisor.observe.condition_tracker import ConditionTracker
from orchestrator.transport import CommandExited
from states.health.take_over_readiness import TakeOver
from states.history.incident_words import describe_cause, describe_clients, incident_events
from states.history.incidents import history_from_records
from states.history.records import SignOfLife, record_from_json, record_to_json
from states.model.drill_record import DrillRecord, DrillResult
from states.model.facts import LayerFact
from states.model.goal import RunLedger
from states.model.installation import STALE_SECONDS, FailedTrial, Installation, Installed, Rehearsal
from states.model.running_config import RecordsOnNode
from states.model.state_enums import Layer
from states.planning.repair.plan import RepairPolicies
from states.subjects.drill.plan import DrillPlan, plan_drill
from states.watch.cluster_health import judge_health
from states.watch.cluster_snapshot import ClusterSnapshot
from tests.ctdb.facts_support import TEXT, A, B, seen
from tests.support.stack_cluster import ONE, OTHER, SERVICE, goal_of, loaded, off, with_layer
from tests.support.status_text import print_status_of

NO_HELPER = FailedTrial("cannot take over the other node's clients", "ctdb_takeover_helper is missing", "install it")
NO_MODULE = FailedTrial("lacks a kernel module", "gfs2.ko is missing", "install it", at_boot=True)


@pytest.fixture
def config(tmp_path):
    return loaded(tmp_path, TEXT)


def changed(facts, name, **fields):
    return facts.with_node(evolve(facts.node(name), **fields))


def rehearsed(config, rehearsal):
    return changed(seen(config), OTHER, installation=Installation(supervisor_runs=True, rehearsal=rehearsal))


def promises(config, facts):
    return {one["fault"]: one["seconds"] for one in forecasts_to_json(config, facts)["what_if_each"]}


def status(config, facts):
    out = io.StringIO()
    print_status_of(config, facts, out, brief=True)
    return out.getvalue()


def health(config, facts):
    return judge_health(RepairPolicies(), goal_of(config), facts, RunLedger())


def test_the_first_node_costs_its_head_start_more(config, tmp_path):
    first, second = promises(config, seen(config)).values()
    assert f"If {OTHER} dies now, {ONE} serves after about {second:.0f} s." in status(config, seen(config))
    assert first > second > config.node_loss_seconds
    without = loaded(tmp_path, f"{TEXT}[corosync]\nfence_delay = 0\n")
    assert list(promises(without, seen(without)).values()) == [second, second]


def test_a_drill_corrects_both_figures_and_its_record_has_each_address(config):
    first, second = promises(config, seen(config)).values()
    drill = DrillRecord(1, DrillResult.PASSED, OTHER, ONE, 39.0, address_pauses=((A, 31.5), ("2001:db8::51", 39.0)))
    assert parse_node_records(f"drill {format_drill_record(drill)}\n").drill == drill
    facts = changed(seen(config), ONE, records=RecordsOnNode(drill=drill))
    assert list(promises(config, facts).values()) == [39 + first - second, 39]
    assert next(one for one in build_forecaster(config, facts).all_faults() if "network" in one.fault).seconds == 39


def test_the_forecast_repeats_the_figure_of_a_drill_exactly(config):
    for pause in (tenths / 10 for tenths in range(240, 260)):
        drill = DrillRecord(1, DrillResult.PASSED, OTHER, ONE, pause)
        facts = changed(seen(config), ONE, records=RecordsOnNode(drill=drill))
        assert promises(config, facts)[f"{OTHER} dies"] == pause


@pytest.mark.parametrize(
    "rehearsal", [Rehearsal(5, True, (NO_HELPER,)), Rehearsal(STALE_SECONDS + 1, True), Rehearsal(5, False)]
)
def test_all_outputs_withdraw_the_promise_of_a_node_that_has_decayed(config, rehearsal):
    assert health(config, rehearsed(config, Rehearsal(5, True))).take_over is TakeOver.AUTOMATIC
    facts = rehearsed(config, rehearsal)
    assert [seconds is None for seconds in promises(config, facts).values()] == [True, False]
    assert forecasts_to_json(config, facts)["what_if"]["needs_person"]
    assert f"{OTHER} serves after" not in status(config, facts)
    assert health(config, facts).take_over is TakeOver.NOT_READY


def test_a_node_that_does_not_serve_is_no_ready_partner(config):
    for facts in (off(seen(config)), with_layer(seen(config), "samba", Layer.FAILED, nodes=(OTHER,))):
        assert health(config, facts).take_over is TakeOver.NOT_READY


def test_what_only_the_next_boot_needs_is_an_alarm_and_no_reason_to_doubt_the_take_over(config):
    facts = rehearsed(config, parse_record(format_record(0, [NO_MODULE], complete=True), 5))
    assert f"may not come back, because {OTHER} lacks a kernel module" in status(config, facts)
    found = health(config, facts)
    assert found.take_over is TakeOver.AUTOMATIC
    assert f"{OTHER} may not serve after its next boot, because it lacks a kernel module" in found.summary


@pytest.mark.parametrize(
    ("text", "modules", "unit"),
    [(TEXT, ("dlm", "dm_mod", "gfs2"), "ctdb.service"), (SERVICE, ("ext4", "nfsd"), "smbd.service")],
    ids=["both", "service"],
)
def test_a_node_that_serves_tries_its_next_boot_only_after_changes(tmp_path, text, modules, unit):
    trials = [one for one in trials_of_node(loaded(tmp_path, text), ONE, ()) if one.at_boot]
    assert {("try_modules", *modules), ("try_running_unit", unit)} <= {one.call for one in trials}
    assert {one.pace for one in trials} == {Pace.AFTER_CHANGES}


def test_a_drill_crashes_the_chosen_node_and_never_its_own(config):
    facts = seen(config)
    for name in (ONE, OTHER):
        there = Installation(config.cluster.name, hand_over=Installed.SAME)
        facts = changed(facts, name, boot_id=name, installation=there)
    forecaster = build_forecaster(config, facts)
    plan = plan_drill(forecaster, "", "elsewhere")
    assert (plan.victim, plan.addresses, plan.supervised) == (ONE, (B, A), False)
    assert plan_drill(forecaster, "", "elsewhere", OTHER).victim == plan_drill(forecaster, "", ONE).victim == OTHER
    assert plan_drill(forecaster, "", ONE, ONE).rule == "drill-from-elsewhere"


def test_a_drill_dates_each_address_by_the_age_of_its_answer(config):
    async def run(command):
        if command.host == ONE:
            await anyio.sleep_forever()
        calls.append(command)
        await anyio.sleep(20 * (len(calls) > 1))  # the write waits for the fence
        parts = f"fenced {ONE} 1000\nwrites /opt 500\nlocks ctdb 450\nanswers {B} 400\nanswers {A} 0\n"
        return CommandExited(0, f"boot\n{parts * (len(calls) > 1)}".encode(), b"")

    calls, remote = [], SimpleNamespace(config=config, transport=SimpleNamespace(run=run))
    drill = Drill(remote, DrillPlan(ONE, OTHER, "boot", (), 16.0, (B, A)), mock.Mock())
    clock = {"clock": trio.testing.MockClock(autojump_threshold=0)}
    assert anyio.run(drill.crash_and_time_take_over, backend="trio", backend_options=clock) == 20
    assert drill.address_pauses == ((A, 20.0), (B, 16.0))


def incident_of(config, story):
    tracker, goal = ConditionTracker(config, "admin 1"), goal_of(config)
    records = [
        record_from_json(record_to_json(one))
        for at, facts in story.items()
        for one in tracker.new_conditions(ClusterSnapshot("nas", at, goal, facts), at)
    ]
    incidents = history_from_records([*records, SignOfLife(500, "admin 1")], 0, None, 500).incidents
    return incidents[0] if incidents else None


def without_smbd(facts, held=()):
    facts = with_layer(facts, "samba", Layer.DOWN, nodes=(ONE,))
    return facts.with_node(facts.node(ONE).with_layer(LayerFact("addresses", Layer.FAILED, held=held)))


def test_the_history_tells_the_outage_of_one_address_its_move_and_its_return(config):
    story = {
        10: seen(config),
        100: without_smbd(seen(config), (A,)),
        110: without_smbd(seen(config, ((), (A, B)))),
        140: seen(config),
    }
    incident = incident_of(config, story)
    assert describe_cause(incident) == f"{A} is on no node that serves."
    assert describe_clients(incident) == f"Clients of {A} were not served for 10 s, until {OTHER} went on alone."
    assert [(one.at, one.words) for one in incident_events(incident)] == [
        (100, f"Clients of {A} are not served."),
        (110, f"{OTHER} has {A} now."),
        (110, f"Clients are served by {OTHER}."),
        (140, f"{ONE} has {A} now."),
        (140, f"Clients are served by {ONE} and {OTHER}."),
    ]


def test_an_address_on_its_way_to_a_node_that_returns_is_no_outage(config):
    alone, released = without_smbd(seen(config, ((), (A, B)))), without_smbd(seen(config, ((), (B,))))
    story = {10: alone, 100: changed(released, OTHER, seen_at=1e6), 105: seen(config)}
    incident = incident_of(config, story)
    assert (describe_cause(incident), incident.outages) == (f"{ONE} did not serve.", ())


def test_a_node_whose_ctdb_is_down_is_not_promised(config):
    facts = seen(config)
    for layer in ("ctdb", "samba", "addresses"):
        facts = with_layer(facts, layer, Layer.DOWN, nodes=(OTHER,))
    assert promises(config, facts)[f"{ONE} dies"] is None
    assert promises(config, seen(config))[f"{ONE} dies"]
