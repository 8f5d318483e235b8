"""The two cases of rule fence-the-lost-only in which a node that is known to run is switched off: it serves no client, and cannot be
made to let go of the service in any other way."""

from __future__ import annotations

from states.facts import Side
from states.goal import Do, Step
from states.machines.quorum import outvotes, unconfirmed
from states.rules.asked import Asked
from states.vocabulary import DiskState, Layer, Role


def serves_nobody(asked: Asked) -> bool:
    """The other node is in the way of a take-over, and the node of the step has every write that was confirmed there."""
    side = asked.side
    if not asked.goal.unasked or side.role is not Role.SECONDARY:
        return False
    own = asked.facts.node(side.node)
    others = [own.side(one.name) for one in asked.goal.resources if one.name != asked.wanted.name and side.node in one.nodes]
    if not all(one.role is Role.PRIMARY or mirrors(one) or outvotes(one) for one in others):
        return False  # the other node may have the only good copy of another resource
    if not asked.facts.node(asked.peer.node).reachable:
        return asked.wanted.deserted and side.peer_role is Role.PRIMARY and mirrors(side)
    return _cannot_let_go(asked) and (mirrors(side) or (outvotes(side) and unconfirmed(asked.peer)))


def mirrors(side: Side) -> bool:
    """No write is confirmed on the other node before this side has it."""
    whole = all(one.disk is DiskState.UP_TO_DATE for one in side.each)
    return whole and side.connected and dict(side.running).get("protocol", "C") == "C"


def _cannot_let_go(asked: Asked) -> bool:
    """A stop or a demotion has failed there in this run, and what it was to end is still there."""
    victim, failed = asked.facts.node(asked.peer.node), dict(asked.ledger.failed)
    layers = asked.goal.stack.on(asked.wanted.name) if asked.goal.stack is not None else ()
    stops = any(Step(Do.STOP_LAYER, victim.name, "", one.name).key in failed and victim.layer(one.name).state is not Layer.DOWN
                for one in layers)
    return stops or (Step(Do.DEMOTE, victim.name, asked.wanted.name).key in failed and asked.peer.role is Role.PRIMARY)
