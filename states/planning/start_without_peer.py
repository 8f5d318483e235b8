"""One side of a resource without its peer, which is known to be off: disk up, then Primary. `up --degraded` and nothing
else.

It does not connect: when the peer comes back, both are looked at before they meet.
"""

from __future__ import annotations

from states.diagnosis.stuck_refusals import rule_and_advice_for_state
from states.machines import degraded
from states.machines.degraded import classify_lone_side
from states.model.copy_age import attached_since_last_connection, has_served_alone
from states.model.facts import ClusterFacts
from states.model.goal import (
    Decision,
    Goal,
    GoalReached,
    ReadySteps,
    RefusalKind,
    Refused,
    RunState,
    Step,
    WantedResource,
    wait_for_answers,
)
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import Direction, Resource
from states.model.state_table import next_row_towards_goal
from states.model.step_kinds import Action
from states.planning.step_safety_gate import admit_steps, refuse_ahead, step_for_side
from states.rules import stale_copy


def decide_without_peer(run: RunState, wanted: WantedResource, moves: tuple[Step, ...]) -> Decision:
    """The next step of the side that is there, after its layers' `moves`; or why there is none."""
    goal, facts, ledger = run.goal, run.facts, run.ledger
    names = goal.participating_nodes(wanted.nodes, facts)
    if names and not ledger.in_flight and (stale := _refuse_start_on_stale_data(run, wanted, names[0])):
        return stale
    unsent = tuple(step for step in moves if step.key not in ledger.in_flight)
    if moves:
        return ReadySteps(unsent) if unsent else wait_for_answers(wanted.name)
    if not names and goal.only:
        return GoalReached()
    if not names:
        what = f"{goal.direction.value} {wanted.name}"
        return Refused(
            "unknown-is-not-down", what, "both of its nodes are off", "switch one of them on", RefusalKind.UNREACHABLE
        )
    side = facts.node(names[0]).side(wanted.name)
    return _refuse_unread_or_frozen_side(goal, facts, side, wanted) or _decide_lone_side(run, wanted, side)


def _decide_lone_side(run: RunState, wanted: WantedResource, side: ResourceOnNode) -> Decision:
    way = run.goal.direction
    state = classify_lone_side(side, way)
    target = Resource.DOWN if way is Direction.DOWN else Resource.DEGRADED if wanted.primaries else Resource.ATTACHED
    if way is Direction.DOWN and state is target:
        return GoalReached()
    if way is Direction.UP and state in (target, Resource.DEGRADED):  # `up` takes no role away
        return GoalReached((f"{wanted.name} is served by {side.node} alone",))
    row = next_row_towards_goal(degraded.TABLE, state, target, way, side)
    if row is None:
        return Refused(
            "no-start-alone-on-stale",
            f"{way.value} {wanted.name} on {side.node}",
            f"its metadata is {side.volume.metadata.value}",
            stale_copy.advise_starting_newer_node(next(name for name in wanted.nodes if name != side.node)),
        )
    because = _reason_for_lone_promotion(run.goal, side, wanted) if row.step is Action.PROMOTE_ALONE else row.because
    return admit_steps(run, wanted, (step_for_side(row, side, wanted, because=because),))


def _reason_for_lone_promotion(goal: Goal, side: ResourceOnNode, wanted: WantedResource) -> str:
    other = next(name for name in wanted.nodes if name != side.node)
    if wanted.arbiter.shuts_out and not goal.risks_old_data:
        return f"{other} is shut out, and {side.node} has every confirmed write"
    if attached_since_last_connection(side, wanted) and not (wanted.needs_ticket and goal.risks_old_data):
        return f"{other} is known to be off, and DRBD on {side.node} has run since they were last connected"
    if goal.risks_old_data and not has_served_alone(side):
        return f"{other} is known to be off. {stale_copy.describe_stale_data_risk(side.node, other)}"
    return f"{other} is known to be off, and {side.node} served last"


def refuse_stop_of_last_good_copy(run: RunState, wanted: WantedResource) -> Refused | None:
    """One node is to go down: asked before anything that stands on the resource is stopped there."""
    for node in run.goal.participating_nodes(wanted.nodes, run.facts) if run.goal.only else ():
        step, what = Step(Action.TAKE_DOWN, node, wanted.name), f"down {wanted.name} on {node}"
        if refused := refuse_ahead(run, wanted, step, what, "never-stop-the-only-good"):
            return refused
    return None


def _refuse_start_on_stale_data(run: RunState, wanted: WantedResource, node: str) -> Refused | None:
    """Refuse the start if another node has newer data, or may have. That is asked again right before the promotion."""
    if run.goal.direction is Direction.DOWN or run.facts.node(node).side(wanted.name).identifiers is None:
        return None
    rules = ("no-start-alone-on-stale", *((stale_copy.RULE,) if wanted.primaries else ()))
    return refuse_ahead(run, wanted, Step(Action.ATTACH, node, wanted.name), f"up {wanted.name} on {node}", *rules)


def _refuse_unread_or_frozen_side(
    goal: Goal, facts: ClusterFacts, side: ResourceOnNode, wanted: WantedResource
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
