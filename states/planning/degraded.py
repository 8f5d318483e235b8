"""One side of a resource without its peer, which is known to be off: disk up, then Primary. `up --degraded` and nothing
else.

It does not connect: when the peer comes back, both are looked at before they meet.
"""

from __future__ import annotations

from states.diagnosis.stuck_refusals import rule_and_advice_for_state
from states.machines.resource import ATTACH_LAYERS, classify_single_side
from states.model.copy_age import attached_since_last_connection, has_served_alone
from states.model.facts import ClusterFacts, Side
from states.model.goal import (
    PER_VOLUME_STEPS,
    Action,
    Decision,
    Direction,
    Goal,
    GoalReached,
    ReadySteps,
    RefusalKind,
    Refused,
    RunState,
    Step,
    Waiting,
    WantedResource,
)
from states.model.state_enums import DiskState, Layer, Resource, Role
from states.rules import stale_copy
from states.rules.invariants import RULES, find_step_violation
from states.rules.rule import REPAIR, RuleContext, advise_repair_on_node

_BECAUSE = {
    Action.ATTACH: "its generation identifiers and changed blocks can be read before it serves data",
    Action.DEMOTE: "the node is being stopped",
    Action.TAKE_DOWN: "the resource is not Primary any more",
}


def decide_without_peer(run: RunState, wanted: WantedResource, moves: tuple[Step, ...]) -> Decision:
    """The next step of the side that is there, after its layers' `moves`; or why there is none."""
    goal, facts, ledger = run.goal, run.facts, run.ledger
    stale = _refuse_start_on_stale_data(run, wanted)
    if stale is not None and not ledger.in_flight:
        return stale
    unsent = tuple(step for step in moves if step.key not in ledger.in_flight)
    if moves:
        return ReadySteps(unsent) if unsent else Waiting("answers", "steps are being carried out", None, wanted.name)
    names = [name for name in wanted.nodes if name in goal.participating_nodes(wanted.nodes, facts)]
    if not names and goal.only:
        return GoalReached()
    if not names:
        what = f"{goal.direction.value} {wanted.name}"
        return Refused(
            "unknown-is-not-down", what, "both of its nodes are off", "switch one of them on", RefusalKind.UNREACHABLE
        )
    side = facts.node(names[0]).side(wanted.name)
    unfit = _refuse_unread_or_frozen_side(goal, facts, side, wanted)
    if unfit is not None:
        return unfit
    do = _next_action_for_side(goal, side, wanted)
    if do is None:
        return (
            GoalReached((f"{wanted.name} is served by {side.node} alone",))
            if goal.direction is Direction.UP
            else GoalReached()
        )
    if isinstance(do, str):
        return Refused(
            "no-start-alone-on-stale",
            f"{goal.direction.value} {wanted.name} on {side.node}",
            do,
            stale_copy.advise_starting_newer_node(next(name for name in wanted.nodes if name != side.node)),
            RefusalKind.RULE,
        )
    expect = str(side.identifiers) if side.identifiers else ""
    because = _reason_for_lone_promotion(goal, side, wanted) if do is Action.PROMOTE_ALONE else _BECAUSE[do]
    step = Step(
        do,
        side.node,
        wanted.name,
        because=because,
        event=f"alone_{do.name.lower()}",
        expect=expect,
        replaces=side.configured is True,
        volume=wanted.volume if do in PER_VOLUME_STEPS else None,
    )
    if step.key in ledger.in_flight:
        return Waiting("answers", "steps are being carried out", None, wanted.name)
    failed = dict(ledger.failed).get(step.key)
    if failed is not None:
        return Refused("step-failed", step.description, failed, REPAIR, RefusalKind.FAILED)
    return _refuse_by_rule_or_missing_layer(run, wanted, step) or ReadySteps((step,))


def _reason_for_lone_promotion(goal: Goal, side: Side, wanted: WantedResource) -> str:
    other = next(name for name in wanted.nodes if name != side.node)
    if attached_since_last_connection(side, wanted):
        return f"{other} is known to be off, and DRBD on {side.node} has run since they were last connected"
    if goal.risks_old_data and not has_served_alone(side):
        return f"{other} is known to be off. {stale_copy.describe_stale_data_risk(side.node, other)}"
    return f"{other} is known to be off, and {side.node} served last"


def refuse_stop_of_last_good_copy(run: RunState, wanted: WantedResource) -> Refused | None:
    """One node is to go down: asked before anything that stands on the resource is stopped there."""
    goal = run.goal
    for node in goal.participating_nodes(wanted.nodes, run.facts) if goal.only else ():
        step = Step(Action.TAKE_DOWN, node, wanted.name)
        found = RULES["never-stop-the-only-good"].check(RuleContext(run.facts, step, wanted, goal, run.ledger))
        if found is not None:
            return Refused("never-stop-the-only-good", f"down {wanted.name} on {node}", *found)
    return None


def _refuse_start_on_stale_data(run: RunState, wanted: WantedResource) -> Refused | None:
    """Refuse the start if another node has newer data, or may have."""
    goal, facts = run.goal, run.facts
    for node in goal.participating_nodes(wanted.nodes, facts) if goal.direction is Direction.UP else ():
        if facts.node(node).side(wanted.name).identifiers is None:
            continue  # asked again right before the promotion
        asked = RuleContext(facts, Step(Action.ATTACH, node, wanted.name), wanted, goal, run.ledger)
        for name in ("no-start-alone-on-stale", *((stale_copy.RULE,) if wanted.primaries else ())):
            found = RULES[name].check(asked)
            if found is not None:
                return Refused(name, f"up {wanted.name} on {node}", *found)
    return None


def _refuse_by_rule_or_missing_layer(run: RunState, wanted: WantedResource, step: Step) -> Refused | None:
    """A rule that the step would break, or a layer that it lacks."""
    what = step.description
    violation = find_step_violation(run.facts, step, wanted, run.goal, ledger=run.ledger)
    if violation is not None:
        return Refused(violation.rule, what, violation.evidence, violation.advice)
    layers = (run.facts.node(step.node).layer(name) for name in ATTACH_LAYERS if name in wanted.layers)
    lacking = next((fact for fact in layers if fact.state is not Layer.UP), None)
    if step.do is not Action.ATTACH or lacking is None:
        return None
    return Refused(
        "layer-needs-lower",
        what,
        f"{lacking.name} is {lacking.state.value}: {lacking.detail}",
        advise_repair_on_node(step.node),
        RefusalKind.FAILED,
    )


def _refuse_unread_or_frozen_side(
    goal: Goal, facts: ClusterFacts, side: Side, wanted: WantedResource
) -> Refused | None:
    """Refuse a side whose state could not be read, or whose IO is suspended."""
    what = f"{goal.direction.value} {wanted.name} on {side.node}"
    if side.configured is None:
        return Refused(
            "unknown-is-not-down",
            what,
            "its state could not be read",
            "look again: orchestrate status",
            RefusalKind.FAILED,
        )
    if side.suspended:
        return Refused(
            "no-steps-while-frozen",
            what,
            "its IO is suspended",
            rule_and_advice_for_state(goal, facts, wanted, Resource.FROZEN)[1],
        )
    return None


def _next_action_for_side(goal: Goal, side: Side, wanted: WantedResource) -> Action | str | None:
    """The step to take, None if it is there, or what is wrong."""
    if goal.direction is Direction.DOWN:
        return (Action.DEMOTE if side.role is Role.PRIMARY else Action.TAKE_DOWN) if side.configured else None
    if classify_single_side(side) in (Resource.UNKNOWN, Resource.UNCONFIGURED):
        return f"its metadata is {side.metadata.value}"
    if not side.attached:
        return Action.ATTACH
    if side.role is Role.PRIMARY and side.disk is DiskState.UP_TO_DATE:
        return None
    return Action.PROMOTE_ALONE if wanted.primaries else None
