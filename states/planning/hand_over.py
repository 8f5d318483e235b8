"""A node that shuts down waits until a supervisor has moved its services, and then stops what is left and its DRBD.
Meanwhile nothing is started there, and the other node is promoted while the two are still connected, so that no node
has to be fenced."""

from __future__ import annotations

from attrs import evolve

from states.machines import failover
from states.machines.layer_state import is_layer_down
from states.machines.resource import worst_pair
from states.model.goal import Decision, GoalReached, ReadySteps, RefusalKind, Refused, RunState, WantedResource
from states.model.remedy import STATUS, Advice, ManualTask, ManualTaskKind
from states.model.state_enums import Direction
from states.planning.service_failover import refuse_unfit_move_target
from states.planning.stack_layers import decide_stack
from states.planning.step_safety_gate import admit_steps, step_for_side


def decide_while_node_leaves(run: RunState, wanted: WantedResource) -> Decision | None:
    """None if no node of the resource is shutting down."""
    leaving = [name for name in wanted.nodes if run.facts.node(name).leaving]
    if not leaving or run.goal.direction is Direction.DOWN:
        return None
    staying = [name for name in wanted.nodes if name not in leaving]
    if len(staying) == 1 and _has_let_go(run, wanted, leaving[0]):
        side = run.facts.node(staying[0]).side(wanted.name)
        return admit_steps(
            run, wanted, (step_for_side(failover.HAND_OVER, side, wanted, words={"leaving": leaving[0]}),)
        )
    if run.goal.unasked:
        return (_stop_for_move(run, wanted, leaving[0], staying[0]) if len(staying) == 1 else None) or GoalReached()
    wait = ManualTask(ManualTaskKind.WAIT, f"wait until {leaving[0]} is back", leaving[0])
    return Refused(
        "node-is-leaving",
        f"up {wanted.name}",
        f"{leaving[0]} is shutting down",
        Advice(command=STATUS, first=wait),
        RefusalKind.UNREACHABLE,
    )


def _stop_for_move(run: RunState, wanted: WantedResource, leaving: str, staying: str) -> ReadySteps | None:
    """The next steps with which a service leaves the node. If there are none, the node's own script goes on."""
    goal, pair = run.goal, worst_pair(run.facts, wanted, run.ledger)
    own = tuple(one for one in goal.stack.layers_on_resource(wanted.name) if one.spec.single) if goal.stack else ()
    if (
        goal.stack is None
        or not own
        or not pair.is_connected_and_in_sync
        or [side.node for side in pair.primary_sides] != [leaving]
        or any(goal.leaves_layer_alone(one.name, staying) for one in own)
        or refuse_unfit_move_target(run, wanted, staying) is not None
    ):
        return None
    stopping = evolve(goal.for_stopping_victim(leaving), stack=evolve(goal.stack, layers=own))
    answer, why = decide_stack(evolve(run, goal=stopping)), f"{leaving} is shutting down"
    if isinstance(answer, GoalReached):
        answer = admit_steps(run, wanted, (step_for_side(failover.LET_GO, pair.primary_sides[0], wanted),))
    if not isinstance(answer, ReadySteps):
        return None
    return ReadySteps(tuple(evolve(step, because=why, forced=not step.resource) for step in answer.steps))


def _has_let_go(run: RunState, wanted: WantedResource, node: str) -> bool:
    """The resource has no Primary any more, both copies are whole, and nothing of a service runs on this node."""
    pair = worst_pair(run.facts, wanted, run.ledger)
    layers = run.goal.stack.layers_on_resource(wanted.name) if run.goal.stack is not None else ()
    stopped = all(is_layer_down(run.facts.node(node).layer(one.name)) for one in layers if one.spec.stop)
    return wanted.primaries == 1 and pair.is_connected_and_in_sync and not pair.primary_sides and stopped
