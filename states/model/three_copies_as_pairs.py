"""A resource with more than two copies as its links: DRBD's handshake, and most safety rules, are about two nodes.

The view of a link has only its two nodes, each with its connection to the other. The third node is to them what a
tie-breaker is: a vote. So whatever reads a pair reads a link.
"""

from __future__ import annotations

from states.model.consent import Consent
from states.model.facts import ClusterFacts, NodeFacts
from states.model.fast_evolve import evolve
from states.model.generation_identifiers import same_generation
from states.model.goal import WantedResource
from states.model.resource_on_node import Connection, PeerDevice, ResourceOnNode
from states.model.state_enums import ConnectionState, DiskState


def facts_narrowed_to_node_pair(facts: ClusterFacts, link: WantedResource) -> ClusterFacts:
    """The view of one link. Of a pair: the facts as they are."""
    if not link.is_link:
        return facts
    key = " ".join((link.name, *link.nodes))
    if key not in facts.views:
        facts.views[key] = (
            ClusterFacts(tuple(_with_third_node_as_voter(facts.node(name), link) for name in link.nodes)),
        )
    return facts.views[key][0]


def node_pair_of_consent(wanted: WantedResource, consent: Consent) -> WantedResource:
    """The link that a consent is about. Of a pair: the pair itself."""
    return next((link for link in wanted.node_pair_links if consent.is_about_nodes(link.nodes)), wanted)


def _with_third_node_as_voter(node: NodeFacts, link: WantedResource) -> NodeFacts:
    side = node.side(link.name).towards(link.nodes)
    third = next((one.peer for one in side.several_peers if one.peer not in link.nodes), None)
    side = side if third is None else side.changed_towards(third, votes_only=True)
    return node if side is node.side(link.name) or not node.has_resource(link.name) else node.with_side(link.name, side)


def merge_node_pair_facts_back(facts: ClusterFacts, view: ClusterFacts, link: WantedResource) -> ClusterFacts:
    """The facts after something has changed in the view of a link."""
    for name in link.nodes:
        node, seen = facts.node(name), view.node(name).side(link.name)
        if node.has_resource(link.name):
            before = node.side(link.name)
            side = (
                seen.with_peers(_peers_after_change(before, seen, link.peer_of(name)))
                if seen.configured
                else seen.without_further_peers().with_tie(None)
            )
            facts = facts.with_node(node.with_side(link.name, side.changed(bitmaps=_bitmap_identifiers(before))))
    return _propagate_peer_states(facts, link.name)


def _bitmap_identifiers(side: ResourceOnNode) -> tuple[tuple[str, int], ...]:
    """What its disk has for each peer, also when DRBD is down."""
    known = {one.peer: one.identifiers.bitmap for one in side.volume.peer_devices if one.peer and one.identifiers}
    return tuple((dict(side.volume.bitmaps) | dict(sorted(known.items()))).items())


def _peers_after_change(before: ResourceOnNode, seen: ResourceOnNode, peer: str) -> list[tuple[Connection, PeerDevice]]:
    """The connections of a side, with the one that has changed. All are about the same data, so they have one current
    identifier."""
    found = [(Connection(peer, seen.connection, seen.peer_role), evolve(seen.peer_device, peer=peer))]
    now = seen.identifiers
    for one in before.several_peers:
        if one.peer != peer:
            device = before.volume.peer_device(one.peer)
            known = device.identifiers
            known = now if known is None or now is None else evolve(known, current=now.current, flags=now.flags)
            found.append((one, evolve(device, identifiers=known)))
    return sorted(found, key=lambda pair: pair[0].peer)


def _propagate_peer_states(facts: ClusterFacts, resource: str) -> ClusterFacts:
    """Connected nodes know each other's role and disk. What was marked for a node is not, once it has all data from
    another one."""
    sides = {node.name: node.side(resource) for node in facts.nodes}
    for node in facts.nodes:
        side = sides[node.name]
        for one in side.several_peers:
            if one.state is ConnectionState.CONNECTED:
                side = _with_state_of_peer(side, sides[one.peer])
        if side.several_peers:
            facts = facts.with_node(node.with_side(resource, side.towards([side.several_peers[0].peer])))
    return facts


def _with_state_of_peer(side: ResourceOnNode, peer: ResourceOnNode) -> ResourceOnNode:
    side = side.changed_towards(peer.node, peer_role=peer.role, peer_disk=peer.disk)
    mine, theirs = side.volume.peer_device(peer.node).identifiers, peer.identifiers
    if (
        mine is None
        or theirs is None
        or not (side.disk is peer.disk is DiskState.UP_TO_DATE and same_generation(mine.current, theirs.current))
    ):
        return side
    return side.changed_towards(peer.node, out_of_sync=0, identifiers=evolve(mine, bitmap=0))
