"""What `status`, the alarms, the page and the plugin make of a rehearsal."""

from __future__ import annotations

import io
from types import SimpleNamespace

import anyio
import pytest
from attrs import evolve

from fixtures.sim.on_nodes.stack import on_nodes_config
from orchestrator.subjects.rehearsal.node_calls import TrialRunner
from orchestrator.subjects.rehearsal.record import format_record, parse_record, write_record
from orchestrator.subjects.rehearsal.trials import Trial
from orchestrator.transport import CommandExited
from states.diagnosis.take_over_doubts import rehearsal_problems
from states.health.assessment import Assessment
from states.health.take_over_readiness import TakeOver
from states.health.what_if import Forecaster
from states.model.drill_record import DrillRecord, DrillResult
from states.model.goal import RunLedger, RunState
from states.model.installation import STALE_SECONDS, FailedTrial, Rehearsal
from states.model.remedy import UP
from states.model.running_config import RecordsOnNode
from states.planning.move_target import refuse_unfit_move_target
from states.planning.next_step_advice import next_step
from states.planning.repair.plan import RepairPolicies, SupervisorDecision
from states.watch.alarm_timing import AlarmTimer, Moment
from states.watch.cluster_health import HealthLevel, judge_health
from tests.states.on_nodes_support import GOAL, ONE, OTHER, SERVING, changed, installed, lost, repaired, with_tickets
from tests.support.status_text import print_status_of

WHOLE = with_tickets(installed(SERVING))
NO_UNIT = FailedTrial("cannot start smbd.service", "/usr/sbin/smbd is missing", "install it")
NO_AGENT = FailedTrial("cannot switch its peer off", 'no "Büro" BMC', "repair it", freezes=True)


def having(node, facts=WHOLE, **fields):
    return changed(facts, node, installation=evolve(facts.node(node).installation, **fields))


def forecast(facts, node=ONE):
    return Forecaster(GOAL, facts, RepairPolicies(), None, 3.0).node_dies(node)


def told(facts):
    health = judge_health(RepairPolicies(), GOAL, facts, RunLedger())
    return forecast(facts).serving, health.take_over, health.level, [one.code for one in health.alarms]


def test_a_rehearsed_standby_is_promised():
    assert told(having(OTHER, rehearsal=Rehearsal(5, True))) == ((OTHER,), TakeOver.AUTOMATIC, HealthLevel.OK, [])


@pytest.mark.parametrize(
    ("rehearsal", "alarms"),
    [
        (Rehearsal(5, True, (NO_UNIT, NO_AGENT)), ["not-ready"]),
        (Rehearsal(STALE_SECONDS + 1, True), ["not-ready"]),
        (Rehearsal(5, False), []),
    ],
)
def test_any_other_standby_is_not_and_is_tried_all_the_same(rehearsal, alarms):
    facts = having(OTHER, rehearsal=rehearsal)
    assert told(facts) == ((), TakeOver.NOT_READY, HealthLevel.WARNING, alarms)
    assert repaired(lost(facts, ONE))[0] == repaired(lost(WHOLE, ONE))[0] != []


@pytest.mark.parametrize(
    ("rehearsal", "raised_at"), [(Rehearsal(5, True, (NO_UNIT,)), 0), (Rehearsal(STALE_SECONDS + 1, True), 180)]
)
def test_a_supervisor_that_is_silent_for_a_busy_minute_calls_no_person(rehearsal, raised_at):
    health, timer = Assessment(GOAL, having(OTHER, rehearsal=rehearsal)), AlarmTimer(RepairPolicies())
    decision = SupervisorDecision(alarms=tuple(rehearsal_problems(health.facts)))
    assert next(at for at in range(0, 300, 10) if timer.standing_alarms(Moment(health, decision, at), {})) == raised_at


def test_a_standby_that_is_still_checking_frightens_nobody_and_has_a_next_step():
    assert forecast(having(OTHER, rehearsal=Rehearsal(5, False))).sentence == (
        f"{OTHER} is still checking that it can take over. That can take minutes on a busy node. To see the result: "
        "`orchestrate status`"
    )
    assert "clients may have no server" in forecast(having(OTHER, rehearsal=Rehearsal(5, False, (NO_UNIT,)))).sentence


@pytest.mark.parametrize(("load", "said"), [(b"==busy\n", ""), (b"", "its trial has not ended within 60 s")])
def test_a_trial_gets_more_time_on_a_busy_node(load, said):
    async def run(command):
        if command.argv[-1].endswith("\nsay_if_busy"):
            return CommandExited(0, load, b"")
        return CommandExited(0, b"==trial 0\n==code 0 0\n", b"") if command.limit > 90 else CommandExited(124, b"", b"")

    runner, trial = TrialRunner(on_nodes_config(witness=False), SimpleNamespace(run=run)), Trial(("try_tools",), "", "")
    assert anyio.run(runner.run_trials, OTHER, [trial]) == {trial: said}


def test_an_old_copy_is_not_moved_to_and_does_not_take_over():
    (wanted,) = GOAL.resources
    record = format_record(
        0, [FailedTrial("is old", "a block differs", "copy it", old_copy_of=wanted.name)], complete=True
    )
    facts = having(OTHER, rehearsal=parse_record(record, 5))
    assert told(facts) == ((), TakeOver.NOT_READY, HealthLevel.WARNING, ["not-ready"])
    assert refuse_unfit_move_target(RunState(GOAL, facts), wanted, OTHER).evidence == f"{OTHER} is old"
    assert not repaired(lost(facts, ONE))[0]


def test_status_names_the_cause_and_the_next_step():
    facts = having(OTHER, rehearsal=Rehearsal(5, True, (NO_UNIT,)))
    advice = next_step(GOAL, facts)
    assert NO_UNIT.said in forecast(facts).sentence
    assert (advice.first.node, advice.command) == (OTHER, UP)


def test_status_also_names_what_the_serving_node_lacks():
    out = io.StringIO()
    print_status_of(on_nodes_config(witness=False), having(ONE, rehearsal=Rehearsal(5, True, (NO_AGENT,))), out)
    assert NO_AGENT.said in out.getvalue()


def test_a_primary_without_its_agent_is_not_promised_to_go_on():
    facts = having(ONE, rehearsal=Rehearsal(5, True, (NO_AGENT,)))
    assert (forecast(facts, ONE).serving, forecast(facts, OTHER).serving) == ((OTHER,), ())


def test_a_node_with_another_cluster_toml_is_not_ready():
    facts = having(OTHER, having(ONE, settings_digest="new"), settings_digest="old")
    assert told(facts) == ((), TakeOver.NOT_READY, HealthLevel.WARNING, ["settings-differ"])


def test_a_standby_without_a_ticket_is_not_ok():
    assert told(changed(WHOLE, OTHER, tickets=()))[2] is HealthLevel.WARNING


@pytest.mark.parametrize(("measured", "told"), [(47.0, 47), (4.0, 4), (1.0, 3)])
def test_the_forecast_is_the_last_drill_and_at_least_the_timeouts(measured, told):
    drill = DrillRecord(1, DrillResult.PASSED, ONE, OTHER, measured)
    assert forecast(changed(WHOLE, OTHER, records=RecordsOnNode(drill=drill))).seconds == told


def test_a_record_is_read_as_written_and_a_torn_one_promises_nothing():
    line = format_record(100.7, [NO_UNIT, NO_AGENT], complete=True).rstrip()
    assert parse_record(line, 130) == Rehearsal(30, True, (NO_UNIT, NO_AGENT))
    assert {parse_record(line[:end], 130) for end in range(len(line))} == {Rehearsal()}


def test_the_record_is_written_even_if_no_file_can_be_made(tmp_path):
    write_record(tmp_path / "record", "a long first line\n")
    (tmp_path / "record.new").mkdir()
    write_record(tmp_path / "record", "second\n")
    assert (tmp_path / "record").read_text().splitlines()[0] == "second"
