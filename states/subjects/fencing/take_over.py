"""A take-over: how the node that served is kept from writing, so that the other one may serve.

The facts show the state of that node, the table chooses the step, and the gate asks the rules. From Fenced, the other
node goes on by the table of a side that is alone (`states.machines.degraded`).
"""

from __future__ import annotations

from attrs import evolve

from states.machines.layer_state import (
    is_layer_down,
    moving_layers,
)
from states.machines.resource import worst_pair
from states.model.fencing_arbiter import Failover, FencingArbiter
from states.model.goal import (
    Decision,
    FreshFactsNeeded,
    GoalReached,
    ReadySteps,
    RefusalKind,
    Refused,
    RunState,
    Step,
    Waiting,
    WantedResource,
)
from states.model.profiles import NO_STACK
from states.model.quorum import has_quorum_and_peer_io_fails, has_quorum_without_peer
from states.model.remedy import STATUS, Advice, ManualTask, ManualTaskKind
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import Direction, Role
from states.model.state_table import choose_row
from states.planning.move_target import refuse_failed_prerequisite, refuse_unfit_move_target
from states.planning.stack_layers import stop_layers_on_node
from states.planning.step_safety_gate import admit_steps, step_for_side
from states.rules.node_reachability import evidence_node_is_running
from states.subjects.fencing.agents import AGENTS
from states.subjects.fencing.table import TABLE

F, UP = Failover, Direction.UP


def _arbiter_of(wanted: WantedResource) -> FencingArbiter:
    """Return the resource's arbiter, or the fence agents if that arbiter does not fence. If DRBD does not freeze a
    resource, only a power switch stops its Primary. The goal says whether there is a power switch."""
    return wanted.arbiter if isinstance(wanted.arbiter, FencingArbiter) else AGENTS


def _leave_state(
    run: RunState, wanted: WantedResource, state: Failover, node: str, victim: str = ""
) -> Decision | None:
    """Take the step that the table has for this state through the gate. `node` carries it out."""
    arbiter, words = _arbiter_of(wanted), {"node": node, "victim": victim}
    row = choose_row(TABLE, state, arbiter)
    if row is None:
        return None
    if row.target is not F.FENCED:
        return admit_steps(
            run, wanted, (step_for_side(row, run.facts.node(node).side(wanted.name), wanted, words=words),)
        )
    step = Step.from_row(row, node, wanted.name, words=words, victim=victim, forced=state is F.STUCK)
    return admit_steps(
        run,
        wanted,
        (step,),
        lambda _run, _step, said: Refused(
            "step-failed", step.description, said, arbiter.advice_after_failure(victim), RefusalKind.FAILED
        ),
    )


# -- Unseen, Lost and Stuck: the arbiter is asked ----------------------------------------------------------------------


def take_over_from_lost_node(run: RunState, wanted: WantedResource) -> Decision | None:
    """Decide the next step of a take-over from an unreachable node. None unless exactly one node is unreachable, and
    this run may act on that."""
    facts = run.facts
    lost = [name for name in wanted.nodes if not facts.node(name).reachable]
    if len(lost) != 1 or run.goal.direction is not UP:
        return None
    victim, node = lost[0], next(name for name in wanted.nodes if name not in lost)
    for state in _arbiter_of(wanted).classify_lost_peer(run, wanted, facts.node(node), victim):
        if state is not F.UNSEEN:
            # if this node could not serve, the lost one may still come back by itself
            unfit = refuse_failed_prerequisite(run, wanted, node, f"take {wanted.name} over on {node}")
            return unfit or _fence(run, wanted, state, node, victim)
        in_doubt = not facts.nodes_fenced and not evidence_node_is_running(facts, victim)
        if in_doubt and isinstance(answer := _leave_state(run, wanted, state, node, victim), ReadySteps):
            return answer
    return None


def take_over_from_stuck_node(
    run: RunState, wanted: WantedResource, victim: str, node: str, *, outvoted: bool
) -> Decision | None:
    """Decide the take-over from a victim that answers but cannot stop the service: fence it, or go on by DRBD's quorum.
    None if neither is possible."""
    arbiter, side = _arbiter_of(wanted), run.facts.node(node).side(wanted.name)
    row = choose_row(TABLE, F.STUCK, arbiter)
    asked = row is not None and run.ledger.uptime_when_sent(Step.from_row(row, node, wanted.name).key) is not None
    if asked and victim in run.facts.node(node).off:
        return Waiting("answers", arbiter.words.fenced.format(peer=victim), None, wanted.name)
    if (
        run.goal.fences
        and side.role is not Role.PRIMARY
        and run.facts.node(victim).side(wanted.name).role is Role.PRIMARY
    ):
        fencing = _fence(run, wanted, F.STUCK, node, victim)
        if fencing is not None and not isinstance(fencing, Refused):
            return fencing
    return _promote_majority(run, wanted, side) if outvoted else None


def _fence(run: RunState, wanted: WantedResource, state: Failover, node: str, victim: str) -> Decision | None:
    """Decide the step that fences the victim. None if the fencing has failed, and DRBD's quorum is enough."""
    side = run.facts.node(node).side(wanted.name)
    answer = _leave_state(run, wanted, state, node, victim)
    if side.identifiers is None and not run.facts.node(node).fresh and not isinstance(answer, Waiting):
        return FreshFactsNeeded((node,), "its copy has to be checked before it may take over", urgent=True)
    failed = isinstance(answer, Refused) and answer.kind is RefusalKind.FAILED
    return None if failed and has_quorum_and_peer_io_fails(side) else answer  # its power switch may have failed with it


# -- Outvoted: DRBD's quorum has decided -------------------------------------------------------------------------------


def take_over_by_quorum(run: RunState, wanted: WantedResource, answer: Decision) -> Decision:
    """Replace a refusal for an unreachable node with a take-over, if the other node has DRBD's quorum. Otherwise return
    `answer`."""
    if not isinstance(answer, Refused) or answer.kind is not RefusalKind.UNREACHABLE or run.goal.direction is not UP:
        return answer
    seen = [run.facts.node(name).side(wanted.name) for name in wanted.nodes if run.facts.node(name).reachable]
    return (_promote_majority(run, wanted, seen[0]) if wanted.primaries and len(seen) == 1 else None) or answer


def _promote_majority(run: RunState, wanted: WantedResource, side: ResourceOnNode) -> Decision | None:
    """Decide the promotion of the side that has DRBD's quorum. None if this side does not have it."""
    if not (has_quorum_and_peer_io_fails(side) if moving_layers(run.goal, wanted) else has_quorum_without_peer(side)):
        return None
    if side.role is Role.PRIMARY:  # nothing more can be done, and a supervisor has not failed
        return GoalReached((f"{wanted.name} is served by {side.node} alone",)) if run.goal.unasked else None
    if side.identifiers is None and not run.facts.node(side.node).fresh:
        return FreshFactsNeeded((side.node,), "it has to be known which copy is newer", urgent=True)
    return _leave_state(run, wanted, F.OUTVOTED, side.node)


# -- ShuttingDown and Leaving: the two are still connected, so no node is fenced ---------------------------------------


def take_over_from_leaving_node(run: RunState, wanted: WantedResource) -> Decision | None:
    """Decide the next step of a hand-over from a node that is shutting down. A node that shuts down waits until a
    supervisor has moved its services. If none does, its own script stops them. None if no node is shutting down."""
    victim = next((name for name in wanted.nodes if run.facts.node(name).leaving), None)
    if victim is None or run.goal.direction is not UP:
        return None
    node = next(name for name in wanted.nodes if name != victim)
    state, why = _classify_leaving_node(run, wanted, victim, node), f"{victim} is shutting down"
    if state is F.LEAVING:
        return _leave_state(run, wanted, state, node, victim)
    if not run.goal.unasked:
        wait = Advice(command=STATUS, first=ManualTask(ManualTaskKind.WAIT, f"wait until {victim} is back", victim))
        return Refused("node-is-leaving", f"up {wanted.name}", why, wait, RefusalKind.UNREACHABLE)
    if state is F.SHUTTING_DOWN:
        stops = stop_layers_on_node(run, moving_layers(run.goal, wanted), victim)
        answer = _leave_state(run, wanted, state, victim, victim) if isinstance(stops, GoalReached) else stops
        if isinstance(answer, ReadySteps):
            return ReadySteps(tuple(evolve(step, because=why, forced=not step.resource) for step in answer.steps))
    return GoalReached()


def _classify_leaving_node(run: RunState, wanted: WantedResource, victim: str, node: str) -> Failover | None:
    """Return the failover state of a node that is shutting down. None if it has nothing to hand over, or the other node
    could not take over."""
    goal, pair = run.goal, worst_pair(run.facts, wanted, run.ledger)
    if run.facts.node(node).leaving or not pair.is_connected_and_in_sync:
        return None
    if not pair.primary_sides:
        layers = (goal.stack or NO_STACK).layers_on_resource(wanted.name)
        stopped = all(is_layer_down(run.facts.node(victim).layer(one.name)) for one in layers if one.spec.stop)
        return F.LEAVING if wanted.primaries == 1 and stopped else None
    own = moving_layers(goal, wanted)
    serves = own and [side.node for side in pair.primary_sides] == [victim]
    moves = serves and not any(goal.leaves_layer_alone(one.name, node) for one in own)
    return F.SHUTTING_DOWN if moves and refuse_unfit_move_target(run, wanted, node) is None else None
