"""Who has DRBD's quorum and who has not, in words."""

from __future__ import annotations

from collections.abc import Iterator

from states.model.facts import ClusterFacts
from states.model.goal import WantedResource
from states.model.quorum import IO_ERROR, is_primary_without_quorum, tie_breaker_is_primary
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import ConnectionState, DiskState


def describe_tie_breaker_links(facts: ClusterFacts, wanted: WantedResource) -> str:
    """The tie-breaker's connections, as the sides with a disk have them."""
    links = {
        side.node: side.tie.state if side.tie is not None else ConnectionState.MISSING
        for side in _reachable_sides(facts, wanted)
    }
    if len(set(links.values())) == 1:
        return next(iter(links.values())).value
    return ", ".join(f"{node}: {link.value}" for node, link in links.items()) or "not seen"


def quorum_warnings(facts: ClusterFacts, wanted: WantedResource) -> Iterator[str]:
    """Why writes wait or fail, and what would stop them if one more node were lost; nothing where all is well."""
    third = wanted.tie_breaker
    if tie_breaker_is_primary(facts, wanted):
        yield (
            f"{wanted.name}: the tie-breaker {third} is Primary. It has no disk, and uses the data of the other nodes "
            "over the network"
        )
    for side in _reachable_sides(facts, wanted):
        peers = [name for name in (*wanted.nodes, third) if name not in ("", side.node)]
        if is_primary_without_quorum(side):
            then = "its reads and writes fail" if side.on_no_quorum == IO_ERROR else "its reads and writes wait"
            if side.connected and not side.attached and side.peer_disk is not DiskState.UP_TO_DATE:
                yield f"{wanted.name}: {side.node} has no quorum, because no node has its disk attached: {then}"
                continue
            yield (
                f"{wanted.name}: {side.node} has no quorum, because it does not reach {' or '.join(peers)}: {then}. "
                "It goes on by itself when the network is repaired, unless another node has taken over"
            )
        elif side.on_no_quorum and not side.connected and not all(one.volume.quorum for one in side.each):
            others = " or ".join(name for name in wanted.nodes if name != side.node)
            yield (
                f"{wanted.name}: {side.node} has no quorum, so it cannot become Primary until it is connected to "
                f"{others}"
            )
    for side in _reachable_sides(facts, wanted):
        if side.in_force is not None and third in side.in_force.voteless:
            yield (
                f"{wanted.name}: {side.node} does not count the vote of {third} (`tiebreaker no`), so it stops if the "
                "other copy is lost"
            )
    lost = [
        side.node for side in _reachable_sides(facts, wanted) if side.attached and not _is_tie_breaker_connected(side)
    ]
    if third and lost:
        where = " and ".join(lost)
        yield (
            f"{wanted.name}: the tie-breaker {third} is not connected to {where}. If another node is lost, "
            f"{wanted.name} stops"
        )


def _reachable_sides(facts: ClusterFacts, wanted: WantedResource) -> list[ResourceOnNode]:
    return [facts.node(name).side(wanted.name) for name in wanted.nodes if facts.node(name).reachable]


def _is_tie_breaker_connected(side: ResourceOnNode) -> bool:
    return side.tie is not None and side.tie.state is ConnectionState.CONNECTED
