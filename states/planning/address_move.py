"""Moves the addresses away from a node, keeps them away, and gives them back, in a cluster where both nodes serve."""

from __future__ import annotations

from states.machines.addresses import TABLE, AddressState, placement, recorded_move, returning_node, unreached_node
from states.model.address_move import ADDRESSES_LAYER, NO_MOVE, AddressMove, Unreached
from states.model.clients_network import advise_move_back
from states.model.facts import ClusterFacts
from states.model.goal import Decision, GoalReached, RefusalKind, Refused, RunState, Step, wait_for_answers
from states.model.profiles import NO_STACK
from states.model.remedy import STATUS, Advice
from states.model.state_enums import Direction, Layer
from states.model.state_table import choose_row
from states.planning.step_safety_gate import admit_optional_steps, admit_steps
from states.rules.node_reachability import task_for_silent_node
from states.rules.stack_layers import why_node_cannot_serve


def decide_address_move(run: RunState, emptied: str) -> Decision:
    """Decide the next steps of `orchestrate move`. `emptied`: the node that gives up its addresses; "" to give the
    addresses back."""
    if run.ledger.in_flight:
        return wait_for_answers()
    wished = _wished_move(run.facts, emptied, unasked=run.goal.unasked)
    is_any_record_seen = any(run.facts.node(name).reachable for name in _nodes(run))
    involved = _nodes(run) if emptied or not is_any_record_seen else (returning_node(run.facts),)
    for name in filter(None, involved):
        if refused := _refuse_unfit_node(run, name, emptied):
            return refused
    steps = _next_steps(run, wished)
    return admit_steps(run, None, steps) if steps else GoalReached()


def _refuse_unfit_node(run: RunState, name: str, emptied: str) -> Refused | None:
    """Refuse the move if this node cannot take part in it. A move needs the node itself, so the advice is neither to
    fence it nor to go on without it."""
    node, lacks = run.facts.node(name), Advice("to see what it lacks", STATUS)
    if not node.reachable:
        seen = f"{name} cannot be reached: {node.why}"
        advice = Advice(command=STATUS, first=task_for_silent_node(run.facts, name))
        return Refused("unknown-is-not-down", "move the addresses", seen, advice, RefusalKind.UNREACHABLE)
    if name != emptied and (why := why_node_cannot_serve(run.goal, run.facts, name)):
        return Refused("addresses-to-a-server", f"move the addresses to {name}", why, lacks)
    if node.layer(ADDRESSES_LAYER).state is Layer.UNKNOWN:
        return Refused("unknown-is-not-down", "move the addresses", f"the addresses of {name} could not be seen", lacks)
    return None


def refuse_stop_beside_unreached_node(facts: ClusterFacts, stopping: str) -> Refused | None:
    """Refuse to stop a node with addresses if clients did not reach the other node. ctdb would give the addresses back
    to that node, from which a supervisor has taken them."""
    unreached = unreached_node(facts)
    if unreached in ("", stopping) or not facts.node(stopping).layer(ADDRESSES_LAYER).held:
        return None
    seen = f"clients did not reach {unreached} when it last served"
    return Refused("addresses-to-a-server", f"stop {stopping}", seen, advise_move_back(recorded_move(facts)))


def steps_to_keep_move(run: RunState) -> tuple[Step, ...]:
    """Return the steps with which `up` and a supervisor keep a recorded move in force. Clients are served either way,
    so a step that cannot be taken holds nothing back."""
    goal = run.goal
    if goal.direction is Direction.DOWN or any(goal.leaves_layer_alone(ADDRESSES_LAYER, one) for one in _nodes(run)):
        return ()
    return admit_optional_steps(run, _next_steps(run, recorded_move(run.facts))) if _nodes(run) else ()


def _nodes(run: RunState) -> tuple[str, ...]:
    placed = (run.goal.stack or NO_STACK).layers.find(ADDRESSES_LAYER)
    return () if placed is None else placed.nodes


def _wished_move(facts: ClusterFacts, emptied: str, *, unasked: bool) -> AddressMove:
    """Return the move that the nodes are to record. Addresses that a node has got by an earlier move do not count as
    its own. A supervisor does not overrule the owner's move."""
    earlier = recorded_move(facts)
    if emptied in ("", earlier.node) or (unasked and earlier.node):
        return earlier if emptied else NO_MOVE
    held = facts.node(emptied).layer(ADDRESSES_LAYER).held
    server = Unreached.NFS if facts.node(emptied).layer("exports").without_nfs else Unreached.SMB
    return AddressMove(emptied, tuple(one for one in held if one not in earlier.addresses), server if unasked else None)


def _next_steps(run: RunState, wished: AddressMove) -> list[Step]:
    """Return the steps for the nodes that are in the earliest state of the move. ctdb's leader may be either node, so
    no address moves unless both have the record."""
    seen, at_once = (name for name in _nodes(run) if run.facts.node(name).reachable), run.goal.empties == ""
    found = {name: placement(run.facts, name, wished, at_once=at_once) for name in seen}
    first = min((state for state, _ in found.values()), key=list(AddressState).index, default=None)
    row = choose_row(TABLE, first)
    return [
        Step.from_row(row, name, "", ADDRESSES_LAYER, words={"node": wished.node}, args=about)
        for name, (state, about) in found.items()
        if row is not None and state is first
    ]
