"""Every step bears a row that `transitions` has chosen, and passes one gate."""

from __future__ import annotations

import pytest
from attrs import evolve
from transitions.core import Condition

from fixtures.situations import NAMES, situations
from states.diagnosis.failed_step import StepFailed
from states.machines import degraded
from states.machines.all_tables import MACHINE_OF_ROW
from states.model.goal import ReadySteps, RunLedger, RunState, Step, Waiting
from states.model.state_enums import Resource
from states.model.state_table import choose_row
from states.model.step_kinds import Action
from states.planning.decide import decide
from states.planning.plan import build_plan
from states.planning.step_safety_gate import admit_steps, refuse_if_rule_violated
from states.subjects.fencing.steps import FENCE_PEER

CASES = {each.name: each for each in situations()}


def run_of(name, **ledger):
    case = CASES[name]
    return RunState(case.goal, case.facts, evolve(case.ledger, **ledger))


def first_step(name):
    case = CASES[name]
    return decide(case.goal, case.facts, case.ledger).steps[0]


def test_every_step_of_every_plan_bears_a_row_of_its_kind():
    plans = (build_plan(each.goal, each.facts, each.ledger) for each in CASES.values())
    steps = [item.step for plan in plans for item in plan.items if item.step is not None]
    assert len(steps) > 1000
    assert [step.key for step in steps if step.row not in MACHINE_OF_ROW or step.row.step is not step.kind] == []


@pytest.mark.parametrize("row", [None, degraded.TABLE[0]], ids=["none", "other"])
def test_a_step_without_its_row_is_an_error(row):
    """The gate, the executor and the search all ask here. So no plan, simulation or run gets such a step through."""
    run = run_of("attached")
    with pytest.raises(ValueError, match="bears no row"):
        refuse_if_rule_violated(run, run.goal.resources[0], Step(FENCE_PEER, NAMES[0], "r0", row=row))


def test_the_gate_asks_under_way_before_failed():
    step = first_step("attached")
    failed = {"failed": ((step.key, "exit 1"),)}
    answers = [
        admit_steps(run, run.goal.resources[0], (step,))
        for run in (
            run_of("attached"),
            run_of("attached", **failed),
            run_of("attached", in_flight={step.key}, **failed),
        )
    ]
    assert [type(answer) for answer in answers] == [ReadySteps, StepFailed, Waiting]
    assert answers[1].evidence == "exit 1"


def test_the_executor_asks_the_rules_that_only_the_row_has():
    case = CASES["drift"]
    asked = decide(evolve(case.goal, apply_config=True), case.facts, RunLedger())
    step = next(step for step in asked.steps if step.event == "replace")
    assert refuse_if_rule_violated(run_of("drift"), case.goal.resources[0], step).rule == "config-drift"


def test_a_row_is_taken_only_if_transitions_fires(monkeypatch):
    monkeypatch.setattr(Condition, "check", lambda *_: False)
    assert choose_row(degraded.TABLE, Resource.DOWN) is None
    monkeypatch.undo()
    assert choose_row(degraded.TABLE, Resource.DOWN).step is Action.ATTACH
    assert choose_row(degraded.TABLE, Resource.SYNCING) is None
