"""What a node's own disk and records tell about the age of its copy. No journal is asked here."""

from __future__ import annotations

from collections.abc import Iterable

from attrs import frozen

from states.model.facts import ClusterFacts, NodeFacts
from states.model.fast_evolve import evolve
from states.model.generation_identifiers import Identifiers, MetadataFlag, same_generation
from states.model.goal import Goal, RunLedger, WantedResource
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import DiskState, ReplicationState, Role

WAS_PRIMARY = frozenset({MetadataFlag.PRIMARY, MetadataFlag.CRASHED_PRIMARY, MetadataFlag.UNCLEAN_PRIMARY})


def has_served_alone(side: ResourceOnNode) -> bool:
    """It served while the other node was off or Inconsistent, and has not given all its data to that node since: no
    other copy can be newer.

    The record names the bitmap identifier. DRBD drops that one when a resync ends, so the record ends by itself.
    """
    return all(
        one.identifiers is not None
        and one.volume.alone_since is not None
        and one.identifiers.bitmap != 0
        and same_generation(one.identifiers.bitmap, one.volume.alone_since)
        and not is_outdated_or_inconsistent(one)
        for one in side.each
    )


def is_resync_source(side: ResourceOnNode) -> bool:
    """It has the only good copy, and DRBD has begun to copy that to the other side."""
    copies = side.replication in (ReplicationState.SYNC_SOURCE, ReplicationState.PAUSED_SYNC_S)
    return copies and side.disk is DiskState.UP_TO_DATE and side.peer_disk is DiskState.INCONSISTENT


def last_shared_generation(identifiers: Identifiers) -> int:
    """The last generation that a side without its peer shares with it. DRBD 9 begins a new one only with the first
    write."""
    return identifiers.bitmap or identifiers.current


def attached_since_last_connection(side: ResourceOnNode, wanted: WantedResource) -> bool:
    """DRBD has had this disk without a break since the two sides were last connected.

    With fencing, DRBD attaches a disk as Consistent, and only a connection makes it UpToDate. The exception is a disk
    that remembers an Outdated peer, and that memory can be older than the end of a resync.
    """
    if not side.attached:
        return False
    # a peer that was just switched off stays connected for some seconds
    if (side.connected and side.disk is DiskState.UP_TO_DATE) or (
        side.peer_device.log is not None and side.peer_device.log.saw_parting
    ):
        return True
    remembers = side.identifiers is None or MetadataFlag.PEER_OUTDATED in side.identifiers.flags
    return wanted.fencing != "dont-care" and side.disk is DiskState.UP_TO_DATE and not remembers


def is_outdated_or_inconsistent(side: ResourceOnNode) -> bool:
    """DRBD's metadata says that this copy is Outdated or Inconsistent, whether or not DRBD runs."""
    if side.attached:
        return side.disk in (DiskState.OUTDATED, DiskState.INCONSISTENT)
    return (
        side.identifiers is not None
        and not {MetadataFlag.CONSISTENT, MetadataFlag.WAS_UP_TO_DATE} <= side.identifiers.flags
    )


def has_outdated_peer_in_sight(facts: ClusterFacts, wanted: WantedResource, node: str) -> bool:
    """Whether this node of a pair may serve although the other one runs. The other node was just seen to be an Outdated
    Secondary, which DRBD does not promote, and it has nothing that this node lacks. With fencing, this node's DRBD has
    to know that, too."""
    if (
        wanted.primaries != 1
        or wanted.is_link
        or wanted.tie_breaker
        or not all(facts.node(one).reachable for one in wanted.nodes)
    ):
        return False
    own, other = sorted(facts.resource_sides(wanted.name, wanted.nodes), key=lambda side: side.node != node)
    return len(own.each) == len(other.each) and all(
        one.disk is DiskState.UP_TO_DATE
        and (wanted.fencing == "dont-care" or one.peer_disk is DiskState.OUTDATED)
        and (peer.role, peer.disk) == (Role.SECONDARY, DiskState.OUTDATED)
        and one.identifiers is not None
        and peer.identifiers is not None
        and is_same_or_newer_generation(one.identifiers, peer.identifiers)
        for one, peer in zip(own.each, other.each, strict=True)
    )


def is_older_generation(own: Identifiers, other: Identifiers) -> bool:
    """The other data has grown out of this data, and this side has nothing of its own. That stays true, however long
    ago it was seen."""
    before = (other.bitmap, *other.history)
    return (
        not own.just_created
        and not same_generation(own.current, other.current)
        and any(same_generation(own.current, one) for one in before)
    )


def is_same_or_newer_generation(own: Identifiers, known: Identifiers) -> bool:
    """Whether the data of `own` is the generation `known`, or descends from it."""
    return any(same_generation(known.current, one) for one in (own.current, own.bitmap, *own.history))


def last_primary_nodes(sides: Iterable[ResourceOnNode]) -> tuple[str, ...]:
    """The nodes that are Primary, or else were when they lost their power. DRBD forgets that with the next resync."""
    sides = tuple(sides)
    now = tuple(side.node for side in sides if side.role is Role.PRIMARY)
    crashed = [
        (side.node, side.identifiers)
        for side in sides
        if side.identifiers is not None and side.identifiers.flags & WAS_PRIMARY
    ]
    known = [side.identifiers for side in sides if side.identifiers is not None]
    return now or tuple(node for node, own in crashed if not any(is_older_generation(own, other) for other in known))


def ledger_preferring_last_primary(goal: Goal, facts: ClusterFacts, ledger: RunLedger) -> RunLedger:
    """The ledger with the node that was Primary last as the one to promote. The resync that comes before that erases
    the evidence."""
    last = {
        one.name: last_primary_nodes(facts.resource_sides(one.name, one.nodes))
        for one in goal.resources
        if not (one.to or one.prefers_first)
    }
    chosen = {name: nodes[0] for name, nodes in last.items() if len(nodes) == 1}
    return evolve(ledger, chosen=tuple({**chosen, **dict(ledger.chosen)}.items()))


@frozen
class Ticket:
    """`words`: see `ticket_words`, joined by spaces."""

    words: str


def ticket_words(side: ResourceOnNode) -> tuple[str, ...]:
    """What a ticket of this side has to say, one word for each volume."""
    return tuple(
        f"{one.volume.number}={one.identifiers.text_without_primary_bit if one.identifiers else 'unread'}"
        for one in side.each
    )


def has_ticket(node: NodeFacts, resource: str) -> bool:
    """The node has a ticket for the data that is on its disk now."""
    side, words = node.side(resource), dict(node.tickets).get(resource, "").split()
    return all(one.disk is DiskState.UP_TO_DATE for one in side.each) and set(ticket_words(side)) <= set(words)


def may_take_over_by_ticket(node: NodeFacts, wanted: WantedResource) -> bool:
    """The node's ticket proves that the other node has not written alone."""
    return has_ticket(node, wanted.name) and not wanted.arbiter.why_ticket_is_void(node)
