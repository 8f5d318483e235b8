"""How a layer of the stack is on a node, and what stands on a DRBD resource there."""

from __future__ import annotations

from states.machines.resource import classify_pair, worst_pair
from states.model.facts import ClusterFacts, LayerFact, NodeFacts
from states.model.goal import Goal, RunLedger, WantedResource
from states.model.layer_names import describe_layer
from states.model.profiles import NO_STACK, LayerStack, PlacedLayer
from states.model.quorum import (
    has_quorum_and_peer_io_fails,
    is_primary_without_quorum,
    writes_failed_without_quorum,
)
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import Direction, DiskState, Layer, Resource, Role

SERVABLE_STATES = (Resource.PRIMARY, Resource.DUAL_PRIMARY, Resource.SYNCING, Resource.SYNC_STALLED)
"""States of a pair on whose Primary, UpToDate side the upper layers may be started."""


def node_to_run_service(goal: Goal, facts: ClusterFacts, wanted: WantedResource) -> str:
    """The node that serves what moves with a resource, or is to: the one that was asked for, else the Primary, unless
    it is outvoted or shutting down. A node that cannot be seen may be the Primary."""
    there = goal.participating_nodes(wanted.nodes, facts) or wanted.nodes
    there = tuple([name for name in there if not facts.node(name).leaving]) or there
    primary = next((name for name in there if facts.node(name).side(wanted.name).role is Role.PRIMARY), "")
    dark = next((name for name in there if not facts.node(name).reachable), "")
    return wanted.to or quorum_takeover_node(facts, wanted) or primary or dark or there[0]


def moving_layers(goal: Goal, wanted: WantedResource) -> tuple[PlacedLayer, ...]:
    """The layers that move with the resource's Primary role; none if it has no service."""
    return tuple([one for one in (goal.stack or NO_STACK).layers_on_resource(wanted.name) if one.spec.single])


def quorum_takeover_node(facts: ClusterFacts, wanted: WantedResource) -> str:
    """The node that has the quorum which a Primary has lost; "" if there is none."""
    sides = facts.resource_sides(wanted.name, wanted.nodes) if wanted.tie_breaker else ()
    return (
        next((side.node for side in sides if has_quorum_and_peer_io_fails(side)), "")
        if any(map(writes_failed_without_quorum, sides))
        else ""
    )


def stack_with_services_placed(goal: Goal, facts: ClusterFacts) -> LayerStack:
    """The stack with the layers of each service on the one node where they are to be now."""
    stack = goal.stack or NO_STACK
    if not stack.profile.fails_over or goal.direction is Direction.DOWN:
        return stack
    return stack.pinned_to_serving_nodes(
        tuple([(one.name, node_to_run_service(goal, facts, one)) for one in goal.resources])
    )


def effective_layer_fact(stack: LayerStack, facts: ClusterFacts, placed: PlacedLayer, node: str) -> LayerFact:
    """Return the fact of one layer on one node. A layer that one node starts for all counts as Up everywhere if it is
    Up on any node.

    The exception is a layer that has Failed on this node, such as a volume group of that name on a foreign disk.
    """
    own = facts.node(node).layer(placed.name)
    if not (placed.spec.once or placed.spec.joint) or own.state is Layer.FAILED:
        return own
    for other in placed.nodes:
        fact = own if other == node else facts.node(other).layer(placed.name)
        if fact.state is Layer.UP:
            return fact
    return own


def can_side_serve_layer(goal: Goal, facts: ClusterFacts, placed: PlacedLayer, node: str) -> bool:
    """Whether the node can serve the layer from each of the layer's resources. As a rule, its side has to be Primary
    and UpToDate, and the pair has to be in a state that can be served from."""
    return all(can_resource_serve_layer(goal, facts, placed, node, name) for name in placed.resources)


def can_resource_serve_layer(goal: Goal, facts: ClusterFacts, placed: PlacedLayer, node: str, resource: str) -> bool:
    """Whether the node can serve the layer from this one resource."""
    wanted = goal.resources.find(resource)
    if wanted is None:
        return resource == ""
    side = facts.node(node).side(resource)
    if placed.spec.single:  # it served before the other node went away, or was promoted when that was allowed
        sides = [facts.node(name).side(resource) for name in wanted.nodes]
        writers = [
            one.node
            for one in sides
            if one.role is Role.PRIMARY
            and not (writes_failed_without_quorum(one) and has_quorum_and_peer_io_fails(side))
        ]
        return (
            writers == [node]
            and not is_primary_without_quorum(side)
            and not (wanted.arbiter.shuts_out and side.suspended)  # it has withdrawn the service, and puts it back
            and (side.disk is DiskState.UP_TO_DATE or _is_diskless_using_peer_disk(side))
        )
    if any(one in goal.skipped_off_nodes(facts) for one in wanted.nodes):  # alone: nobody else can have written
        return side.role is Role.PRIMARY and side.disk is DiskState.UP_TO_DATE
    return (
        side.role is Role.PRIMARY
        and side.disk is DiskState.UP_TO_DATE
        and classify_pair(worst_pair(facts, wanted, RunLedger())) in SERVABLE_STATES
    )


def _is_diskless_using_peer_disk(side: ResourceOnNode) -> bool:
    """Whether the side has lost its disk, and uses the disk of the other node."""
    return side.disk is DiskState.DISKLESS and side.connected and side.peer_disk is DiskState.UP_TO_DATE


def describe_layer_using_resource(goal: Goal, facts: ClusterFacts, wanted: WantedResource) -> str:
    """Describe the first layer that still runs on this resource on a node that is to go down; "" if there is none."""
    if goal.stack is None:
        return ""
    for placed in goal.stack.layers_on_resource(wanted.name) or _volumes_extended_onto(goal.stack, facts, wanted):
        if not placed.spec.stop:
            continue
        for node in goal.participating_nodes(placed.nodes, facts):
            if node in wanted.nodes and not is_layer_down(facts.node(node).layer(placed.name)):
                return describe_layer(placed.name, facts.node(node).layer(placed.name).state, node)
    return ""


def _volumes_extended_onto(stack: LayerStack, facts: ClusterFacts, wanted: WantedResource) -> list[PlacedLayer]:
    """Logical volumes that somebody has extended onto a resource which cluster.toml does not name for them."""
    return [
        placed
        for placed in stack.layers
        if placed.spec.name == "active"
        and any(
            (seen := facts.node(node).layer(placed.name).volume) is not None and wanted.name in seen.resources
            for node in placed.nodes
        )
    ]


def is_layer_down(fact: LayerFact) -> bool:
    """Whether nothing of the layer runs on the node. Only the state Down shows that."""
    return fact.state is Layer.DOWN


def readable_layers(goal: Goal, node: NodeFacts) -> tuple[LayerFact, ...]:
    """Return the node's layers about which another look may tell more. Only a Primary can read what was made on the
    replicated disk."""
    placed = goal.stack.layers if goal.stack is not None else ()
    primary = {name for name, side in node.sides if side.role is Role.PRIMARY}
    hidden = {one.name for one in placed if one.spec.once and one.spec.data and one.resource not in primary}
    return tuple(fact for fact in node.layers if fact.name not in hidden or fact.state is not Layer.UNKNOWN)
