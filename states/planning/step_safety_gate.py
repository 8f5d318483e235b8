"""The one gate that every step passes. A planner says which row it wants on which node. The gate asks, in this order:

Is a step under way that this one has to wait for? Has it failed in this run? Do the rules allow it? Are its layers Up?
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

from states.diagnosis.failed_step import StepFailed, task_after_failure
from states.machines.all_tables import MACHINES
from states.machines.node_record import NodeRecord
from states.model.goal import (
    ReadySteps,
    RefusalKind,
    Refused,
    RunState,
    Step,
    Waiting,
    WantedResource,
    wait_for_answers,
)
from states.model.layer_names import describe_layer
from states.model.remedy import task_then_retry_advice
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import Direction, Layer
from states.model.state_table import OnNodes, Row, choose_row
from states.model.step_definition import ActsOn, WaitsFor
from states.model.step_kinds import Action
from states.rules.invariants import RULES, find_step_violation
from states.rules.rule_context_and_violation import RuleContext, advise_install_or_repair, advise_repair_on_node
from states.rules.stack_layers import find_layer_step_violation

ExplainFailure = Callable[[RunState, Step, str], Refused]
"""Makes the refusal for a step that has failed, from what the node said."""


def step_for_side(row: Row, side: ResourceOnNode, wanted: WantedResource, **details: Any) -> Step:
    """The row's step for one side of a resource. The node carries it out only while the side is as it was seen."""
    return Step.from_row(
        row,
        side.node,
        wanted.name,
        identifiers=str(side.identifiers or ""),
        replaces=side.configured is True,
        volume=wanted.volume if row.step is not None and row.step.acts_on is ActsOn.ONE_VOLUME else None,
        peer=wanted.peer_of(side.node) if row.step is Action.CONNECT else "",
        **details,
    )


def failed_step_refusal(run: RunState, step: Step, said: str) -> Refused:
    """Return the usual refusal for a step that has failed. It names the command that installs what the node lacks, if
    the node lacks anything."""
    advice = advise_install_or_repair(run.facts.node(step.node), task_then_retry_advice(task_after_failure(step, said)))
    return StepFailed("step-failed", step.description, said, advice, RefusalKind.FAILED, step.stack_machine, step=step)


def admit_steps(
    run: RunState,
    wanted: WantedResource | None,
    steps: Iterable[Step],
    explain_failure: ExplainFailure = failed_step_refusal,
) -> ReadySteps | Waiting | Refused:
    """The steps that may be sent now. If one has failed or breaks a rule, none may. `wanted`: their resource, as the
    planner sees it; None for layers of the stack."""
    ready, lacking = [], None
    for step in steps:
        if must_wait_for_step_in_flight(run, step):
            continue
        said = run.ledger.failure_of(step.key)
        refused = refuse_if_rule_violated(run, wanted, step) if said is None else explain_failure(run, step, said)
        if refused is not None:
            return refused
        missing = _refuse_if_layer_missing(run, wanted, step)
        if missing is None:
            ready.append(step)
        lacking = lacking or missing
    if ready:
        return ReadySteps(tuple(ready))
    if lacking is not None and not run.ledger.in_flight:
        return lacking
    return wait_for_answers(wanted.name if wanted is not None else "")


def admit_optional_steps(run: RunState, steps: Iterable[Step]) -> tuple[Step, ...]:
    """Those of the steps that may be sent now. The run goes on without the others."""
    answers = (admit_steps(run, run.goal.resources.find(step.resource), (step,)) for step in steps)
    return tuple(step for answer in answers if isinstance(answer, ReadySteps) for step in answer.steps)


def must_wait_for_step_in_flight(run: RunState, step: Step) -> bool:
    """Whether a step is under way that changes what this step depends on."""
    ledger = run.ledger
    if not ledger.in_flight:
        return False
    match step.kind.waits_for:
        case WaitsFor.ITSELF:
            return step.key in ledger.in_flight
        case WaitsFor.SIDE:
            return ledger.is_busy(step.resource, step.node)
        case WaitsFor.RESOURCE:
            return ledger.is_busy(step.resource)
        case WaitsFor.ALL:
            return True


def refuse_if_rule_violated(run: RunState, wanted: WantedResource | None, step: Step) -> Refused | None:
    """Refuse a step if it breaks a safety rule, by asking the machine of the step's table. The executor asks this
    again, right before it sends the step."""
    if not step.resource:
        violation = find_layer_step_violation(run.facts, step, run.goal)
    else:
        # leftovers may be those of a resource that cluster.toml has dropped
        about = wanted or WantedResource(step.resource, run.goal.resources[0].nodes)
        violation = find_step_violation(run.facts, step, about, run.goal, run.ledger)
    return None if violation is None else violation.to_refusal(step)


def refuse_ahead(run: RunState, wanted: WantedResource, step: Step, what: str, *rules: str) -> Refused | None:
    """Ask some rules about a step that is still to come, so that nothing is prepared for it in vain."""
    asked = RuleContext(run.facts, step, wanted, run.goal, run.ledger)
    return next((Refused(name, what, *found) for name in rules if (found := RULES[name].check(asked))), None)


def _refuse_if_layer_missing(run: RunState, wanted: WantedResource | None, step: Step) -> Refused | None:
    """Refuse a step if a layer that its row needs is not Up. No side is told to connect before all of them can."""
    row = step.row
    if row is None or wanted is None or run.goal.direction is Direction.DOWN:
        return None
    for node in wanted.nodes if row.on is OnNodes.LACKING else (step.node,):
        for name in row.layers:
            if name not in wanted.layers:
                continue
            fact = run.facts.node(node).layer_for_resource(name, wanted.name)
            if fact.state is not Layer.UP:
                seen = f"{describe_layer(fact.name, fact.state, node)}: {fact.detail}"
                what = f"{step.kind.words} {wanted.name}"
                return Refused("layer-needs-lower", what, seen, advise_repair_on_node(node), RefusalKind.FAILED)
    return None


def steps_to_record(state: NodeRecord, node: str, resource: str, **details: Any) -> tuple[Step, ...]:
    """The step that the table has for what this node does not know yet."""
    row = choose_row(MACHINES["record"], state)
    return () if row is None else (Step.from_row(row, node, resource, **details),)
