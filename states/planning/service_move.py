"""A service runs on one node: what runs of it on another one is stopped, before and beside the way up.

A move is the way up with another node as its goal (`Wanted.to`). Nothing is stopped for a node that could not take the
service over.
"""

from __future__ import annotations

from typing import Protocol

from attrs import evolve

from states.machines.layer_state import (
    describe_layer_using_resource,
    is_layer_down,
    moving_layers,
    node_to_run_service,
    quorum_takeover_node,
)
from states.model.goal import (
    Decision,
    FreshFactsNeeded,
    ReadySteps,
    Refused,
    RunState,
    Step,
    Waiting,
    WantedResource,
    wait_for_answers,
)
from states.model.profiles import PlacedLayer
from states.model.state_enums import Direction, Role
from states.model.step_kinds import Action
from states.planning.move_target import refuse_unfit_move_target
from states.planning.stack_layers import decide_stack, stop_layers_on_node
from states.planning.start_without_peer import refuse_stop_of_last_good_copy
from states.planning.step_safety_gate import failed_step_refusal


class TakeOver(Protocol):
    """Decides how `to` takes a service over from a node that does not let go of it; None if it cannot."""

    def __call__(
        self, run: RunState, wanted: WantedResource, node: str, to: str, /, *, outvoted: bool
    ) -> Decision | None: ...


def stop_layers_above_resource(run: RunState, wanted: WantedResource, take_over: TakeOver) -> Decision | None:
    """What has to stop above a resource before anything else is done to it; None if nothing has to."""
    if run.goal.direction is Direction.UP:
        return _stop_service_on_other_nodes(run, wanted, take_over)
    if standing_on := describe_layer_using_resource(run.goal, run.facts, wanted):
        return refuse_stop_of_last_good_copy(run, wanted) or Waiting(
            "stack_stops", standing_on, None, wanted.name, wanted.nodes
        )
    return None


def restart_layers_without_peer(run: RunState) -> Decision | None:
    """What can be started again on a node that serves, while its peer cannot be seen; None if there is nothing."""
    goal, facts = run.goal, run.facts
    if goal.stack is None or not goal.stack.profile.fails_over or goal.direction is Direction.DOWN:
        return None
    dark = frozenset(
        f"{one.name} on {node}" for one in goal.stack.layers for node in one.nodes if not facts.node(node).reachable
    )
    answer = decide_stack(evolve(run, goal=evolve(goal, left_alone=goal.left_alone | dark)))
    return answer if isinstance(answer, ReadySteps) else None


def _stop_service_on_other_nodes(run: RunState, wanted: WantedResource, take_over: TakeOver) -> Decision | None:
    """Stop what runs of a resource's service where it is not to run; None if nothing does."""
    goal, facts = run.goal, run.facts
    if not (own := moving_layers(goal, wanted)):
        return None
    to = node_to_run_service(goal, facts, wanted)
    outvoted = quorum_takeover_node(facts, wanted) == to
    # the resource itself cannot go on before they have stopped
    leaves = (evolve(goal, leaves_all_layers=False) if outvoted else goal).leaves_layer_alone
    for node in goal.participating_nodes(wanted.nodes, facts):
        running = [one for one in own if one.spec.stop and not is_layer_down(facts.node(node).layer(one.name))]
        side = facts.node(node).side(wanted.name)
        serves = side.role is Role.PRIMARY and not outvoted
        if node == to or (serves and not side.connected and not wanted.to):
            continue  # two that served without each other are split: people decide what stays
        held = _refuse_if_stop_failed(run, wanted, node, running)
        if held is not None or (outvoted and any(leaves(one.name, node) for one in running)):
            around = take_over(run, wanted, node, to, outvoted=outvoted)
            if around is not None or held is not None:
                return around or held
        if not running or any(leaves(one.name, node) for one in running):
            continue
        if serves and (unfit := refuse_unfit_move_target(run, wanted, to)):
            return wait_for_answers(wanted.name) if run.ledger.in_flight else unfit
        answer = stop_layers_on_node(run, own, node)
        if isinstance(answer, ReadySteps):
            forced = goal.unasked or outvoted or wanted.forced
            return ReadySteps(tuple(evolve(step, because=f"{to} is to serve", forced=forced) for step in answer.steps))
        # clients do not wait for a node that cannot write
        hangs = outvoted and not run.ledger.in_flight and not isinstance(answer, FreshFactsNeeded)
        return (take_over(run, wanted, node, to, outvoted=outvoted) if hangs else None) or answer
    return None


def _refuse_if_stop_failed(
    run: RunState, wanted: WantedResource, node: str, running: list[PlacedLayer]
) -> Refused | None:
    """The stop or demotion that has failed on a node in this run, while what it was to end is still there."""
    steps = [Step(Action.STOP_LAYER, node, "", one.name) for one in running]
    steps += (
        [Step(Action.DEMOTE, node, wanted.name)] if run.facts.node(node).side(wanted.name).role is Role.PRIMARY else []
    )
    said = ((step, run.ledger.failure_of(step.key)) for step in steps)
    return next((failed_step_refusal(run, step, seen) for step, seen in said if seen is not None), None)
