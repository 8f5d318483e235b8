"""A resource with more than two copies as its links: DRBD's handshake, and most safety rules, are about two nodes.

The view of a link has only its two nodes, each with its connection to the other. The third node is to them what a
tie-breaker is: a vote. So whatever reads a pair reads a link.
"""

from __future__ import annotations

from states.model.discard_consent import Consent
from states.model.facts import ClusterFacts, NodeFacts, PeerLink, Side
from states.model.fast_evolve import evolve
from states.model.generation_identifiers import same_generation
from states.model.goal import WantedResource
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
    side = node.side(link.name)
    third = next((one for one in side.links if one.peer not in link.nodes), None)
    return (
        node
        if third is None and not side.bitmaps
        else node.with_side(link.name, evolve(side.towards(link.nodes), tie=third))
    )


def merge_node_pair_facts_back(facts: ClusterFacts, view: ClusterFacts, link: WantedResource) -> ClusterFacts:
    """The facts after something has changed in the view of a link."""
    for name in link.nodes:
        node, side = facts.node(name), view.node(name).side(link.name)
        if node.has_resource(link.name):
            links = _updated_peer_links(node.side(link.name), side, link.peer_of(name)) if side.configured else ()
            facts = facts.with_node(
                node.with_side(
                    link.name,
                    evolve(side, links=links, tie=None, bitmaps=_bitmap_identifiers_by_peer(node.side(link.name))),
                )
            )
    return _propagate_peer_states(facts, link.name)


def _bitmap_identifiers_by_peer(before: Side) -> tuple[tuple[str, int], ...]:
    """What its disk has for each peer, also when DRBD is down."""
    known = {one.peer: one.identifiers.bitmap for one in before.links if one.identifiers is not None}
    return tuple((dict(before.bitmaps) | known).items())


def _updated_peer_links(before: Side, side: Side, peer: str) -> tuple[PeerLink, ...]:
    """The connections of a side, with the one that has changed. All are about the same data, so they have one current
    identifier."""
    mine = PeerLink(
        peer,
        -1,
        side.connection,
        side.replication,
        side.peer_role,
        side.peer_disk,
        side.out_of_sync,
        identifiers=side.identifiers,
        trouble=side.trouble,
        link=side.link,
        forgotten=side.forgotten,
    )
    now = side.identifiers
    others = [
        evolve(
            one,
            identifiers=now
            if one.identifiers is None or now is None
            else evolve(one.identifiers, current=now.current, flags=now.flags),
        )
        for one in before.links
        if one.peer != peer
    ]
    return tuple(sorted((mine, *others), key=lambda one: one.peer))


def _propagate_peer_states(facts: ClusterFacts, resource: str) -> ClusterFacts:
    """Connected nodes know each other's role and disk. What was marked for a node is not, once it has all data from
    another one."""
    sides = {node.name: node.side(resource) for node in facts.nodes}
    for node in facts.nodes:
        side = sides[node.name]
        if side.links:
            links = tuple([_link_with_peer_state(side, one, sides[one.peer]) for one in side.links])
            facts = facts.with_node(
                node.with_side(resource, evolve(side, links=links, peer="").towards([links[0].peer]))
            )
    return facts


def _link_with_peer_state(side: Side, link: PeerLink, peer: Side) -> PeerLink:
    if link.connection is not ConnectionState.CONNECTED:
        return link
    link = evolve(link, peer_role=peer.role, peer_disk=peer.disk)
    mine, theirs = link.identifiers, peer.identifiers
    if (
        mine is None
        or theirs is None
        or not (side.disk is peer.disk is DiskState.UP_TO_DATE and same_generation(mine.current, theirs.current))
    ):
        return link
    return evolve(link, out_of_sync=0, identifiers=evolve(mine, bitmap=0))
