"""DRBD 9's quorum as the sides of a resource show it: who may write, and who stands in for fencing.

The majority writes, the others do not. A tie-breaker is a third node without a disk: it keeps the quorum of the side
that it is connected to, and does not give it back to a side that had lost it, or that has just come up (seen on
9.2.18).
"""

from __future__ import annotations

from states.model.facts import ClusterFacts
from states.model.goal import WantedResource
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import DiskState, Role

IO_ERROR = "io-error"
"""Writes without quorum fail at once. With the other policy, suspend-io, they wait and may still be confirmed."""


def is_primary_without_quorum(side: ResourceOnNode) -> bool:
    """A Primary that may not write."""
    return side.role is Role.PRIMARY and not all(one.volume.quorum for one in side.each)


def has_quorum_without_peer(side: ResourceOnNode) -> bool:
    """It has lost the other node and goes on with the tie-breaker: whoever is on its own cannot write then, and need
    not be fenced."""
    votes = side.on_no_quorum != "" and side.tie is not None and side.tie.state.value == "Connected"
    return (
        votes
        and not side.connected
        and all(one.volume.quorum and one.disk is DiskState.UP_TO_DATE for one in side.each)
    )


def writes_failed_without_quorum(side: ResourceOnNode) -> bool:
    """Whatever it has marked as changed was reported as failed: it lacks quorum, and its writes end with an error."""
    return is_primary_without_quorum(side) and side.on_no_quorum == IO_ERROR and side.out_of_sync is not None


def has_quorum_and_peer_io_fails(side: ResourceOnNode) -> bool:
    """It has the majority, and the other node's writes fail at once. With suspend-io the other node may confirm a write
    later that no copy keeps, so that is not enough for a service."""
    return has_quorum_without_peer(side) and side.on_no_quorum == IO_ERROR


def tie_breaker_is_primary(facts: ClusterFacts, wanted: WantedResource) -> bool:
    """The node without a disk is Primary, as it says itself or as a connected node says."""
    if not wanted.tie_breaker:
        return False
    third = facts.node(wanted.tie_breaker)
    if third.reachable:
        return third.side(wanted.name).role is Role.PRIMARY
    return any(
        side.tie is not None and side.tie.peer_role is Role.PRIMARY
        for side in facts.resource_sides(wanted.name, wanted.nodes)
    )
