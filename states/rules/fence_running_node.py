"""The two cases of rule fence-the-lost-only in which a node that is known to run is switched off: it serves no client,
and cannot be made to let go of the service in any other way."""

from __future__ import annotations

from states.model.goal import Step
from states.model.quorum import has_quorum_and_peer_io_fails, writes_failed_without_quorum
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import DiskState, Layer, Role
from states.model.step_kinds import Action
from states.rules.rule_context_and_violation import RuleContext


def may_fence_running_peer(asked: RuleContext) -> bool:
    """The other node is in the way of a take-over, and the node of the step has every write that was confirmed
    there."""
    side = asked.own_side
    if not asked.goal.unasked or side.role is not Role.SECONDARY:
        return False
    own = asked.facts.node(side.node)
    others = [
        own.side(one.name) for one in asked.goal.resources if one.name != asked.wanted.name and side.node in one.nodes
    ]
    if not all(
        one.role is Role.PRIMARY or is_synchronous_replica(one) or has_quorum_and_peer_io_fails(one) for one in others
    ):
        return False  # the other node may have the only good copy of another resource
    if not asked.facts.node(asked.peer_side.node).reachable:
        return asked.wanted.deserted and side.peer_role is Role.PRIMARY and is_synchronous_replica(side)
    return _peer_failed_to_stop_or_demote(asked) and (
        is_synchronous_replica(side)
        or (has_quorum_and_peer_io_fails(side) and writes_failed_without_quorum(asked.peer_side))
    )


def is_synchronous_replica(side: ResourceOnNode) -> bool:
    """No write is confirmed on the other node before this side has it."""
    whole = all(one.disk is DiskState.UP_TO_DATE for one in side.each)
    return whole and side.connected and dict(side.running).get("protocol", "C") == "C"


def _peer_failed_to_stop_or_demote(asked: RuleContext) -> bool:
    """A stop or a demotion has failed there in this run, and what it was to end is still there."""
    victim, failed = asked.facts.node(asked.peer_side.node), dict(asked.ledger.failed)
    layers = asked.goal.stack.layers_on_resource(asked.wanted.name) if asked.goal.stack is not None else ()
    stops = any(
        Step(Action.STOP_LAYER, victim.name, "", one.name).key in failed
        and victim.layer(one.name).state is not Layer.DOWN
        for one in layers
    )
    return stops or (
        Step(Action.DEMOTE, victim.name, asked.wanted.name).key in failed and asked.peer_side.role is Role.PRIMARY
    )
