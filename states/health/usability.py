"""Finds what keeps clients from using the data on a node."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from attrs import frozen

from states.model.facts import ClusterFacts, LayerFact, NodeFacts
from states.model.layer_names import describe_layer, plain_name
from states.model.profiles import PlacedLayer
from states.model.quorum import is_primary_without_quorum
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import DiskState, Layer, Role


@frozen
class Obstacle:
    """What keeps clients from the data. `certain`: False if they may be served all the same. `layer`: the one that is
    not Up."""

    why: str
    certain: bool = True
    layer: LayerFact | None = None


FROZEN = Obstacle("IO is frozen")


def obstacle_in_layers(node: NodeFacts, layers: Sequence[PlacedLayer]) -> Obstacle | None:
    """Return the first obstacle in these layers of a node that was seen, or in their resources; None if there is none.
    A certain obstacle takes precedence."""
    running = [placed for placed in layers if placed.spec.stop]
    return min(_obstacles(node, running), key=lambda one: not one.certain, default=None)


def _obstacles(node: NodeFacts, layers: Sequence[PlacedLayer]) -> Iterator[Obstacle]:
    resources = dict.fromkeys(name for placed in layers for name in placed.resources if name)
    locks = any(placed.spec.holds_role for placed in layers)
    if (locks and node.fencing) or any(node.side(name).suspended for name in resources):
        yield FROZEN
    for placed in layers:
        fact = node.layer(placed.name)
        runs_with_older_files = placed.spec.renews and fact.state is Layer.FAILED
        if fact.state is Layer.UNKNOWN:
            yield Obstacle(f"{plain_name(placed.name)} could not be seen", False, fact)
        elif fact.state is not Layer.UP and not runs_with_older_files:
            yield Obstacle(describe_layer(placed.name, fact.state), placed.spec.serves, fact)
    yield from filter(None, (obstacle_in_drbd(name, node.side(name)) for name in resources))


def obstacle_in_drbd(resource: str, side: ResourceOnNode) -> Obstacle | None:
    """Return what keeps this side's DRBD device from being used, or None. A Primary whose own disk is not UpToDate
    reads from its peer while they are connected."""
    if side.configured is False:
        return Obstacle(f"{resource} is Down")
    if side.configured is None or side.role is Role.UNKNOWN:
        return Obstacle(f"{resource} could not be seen", False)
    if side.suspended:
        return FROZEN
    if side.role is not Role.PRIMARY:
        return Obstacle(f"{resource} is {side.role.value}")
    if is_primary_without_quorum(side):
        return Obstacle(f"{resource} has no quorum")
    bad = [one for one in side.each if DiskState.UP_TO_DATE not in (one.disk, one.peer_disk if one.connected else None)]
    return Obstacle(f"the disk of {resource} is {bad[0].disk.value}") if bad else None


def is_given_up_by_frozen_peer(facts: ClusterFacts, node: NodeFacts, resource: str) -> bool:
    """Whether another Primary has lost this node, and is frozen or is fencing it. The facts of a node that has just
    died, or lost its link, still say that it is connected."""
    return node.side(resource).connected and any(
        side.role is Role.PRIMARY
        and (
            any(one.victim == node.name for one in peer.fencing)
            or (side.suspended and not side.connected and not side.on_no_quorum)
        )
        for peer in facts.nodes
        if peer is not node and peer.name not in node.off
        for side in (peer.side(resource),)
    )


def is_fenced_since_its_look(facts: ClusterFacts, node: NodeFacts, resource: str) -> bool:
    """Whether the other node has lost its connection to this node and has switched it off, although this node's facts
    still say that it is connected."""
    return node.side(resource).connected and any(
        node.name in peer.off and peer.side(resource).role is Role.PRIMARY and not peer.side(resource).connected
        for peer in facts.nodes
    )
