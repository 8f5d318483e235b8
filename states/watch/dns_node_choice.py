"""Chooses the nodes whose addresses a DNS name gets: those that serve and are not overloaded. By default, the last node
stays even if it does not serve.

A node that cannot be seen is left out. If the supervisor sees no node at all, it is blind and changes nothing. A
node that is only slow to answer stays in the name.
"""

from __future__ import annotations

from collections.abc import Iterable
from ipaddress import ip_address

from attrs import field, frozen

from states.health.usability import is_given_up_by_frozen_peer
from states.machines.addresses import address_holders
from states.model.facts import ClusterFacts
from states.model.quorum import is_primary_without_quorum
from states.watch.cluster_snapshot import ClusterSnapshot, NodeLoad


@frozen
class LoadLimits:
    """The load limits for publishing a node. A node above a `_high` is left out until it is below every `_low` again. 0
    switches a limit off.

    `load`: one-minute load average for each core. `sessions`: open SMB sessions.
    """

    load_high: float = 0.0
    load_low: float = 0.0
    sessions_high: int = 0
    sessions_low: int = 0


@frozen
class PublishedNodesChoice:
    """The nodes that were chosen for a DNS name, with the reasons. `nodes`: those whose addresses the name is to have,
    in the order of the configuration. `heavy`: those too loaded at present. `out`: each node that is not among `nodes`,
    and why. `but`: why `nodes` are not just those that are well; "" if they are. `spared`: those that serve, and are
    to get no new clients."""

    nodes: tuple[str, ...]
    heavy: frozenset[str] = field(default=frozenset())
    out: tuple[tuple[str, str], ...] = ()
    but: str = ""
    spared: frozenset[str] = field(default=frozenset())


def choose_nodes_to_publish(
    snapshot: ClusterSnapshot, limits: LoadLimits, before: PublishedNodesChoice | None, *, keep_last: bool = True
) -> PublishedNodesChoice | None:
    """Choose the nodes whose addresses the name gets. `before`: the last choice, or what was found published; None if
    nobody could say yet.

    None: nobody serves, and what is published is not known, so nothing may be taken away.
    """
    found = {
        node.name: snapshot.health.serving.obstacles[node.name]
        if node.reachable
        else ": ".join(filter(None, ("it cannot be seen", node.why)))
        for node in map(snapshot.facts.node, snapshot.health.serving.obstacles)
    }
    heavy = _overloaded_nodes(snapshot, limits, before.heavy if before is not None else frozenset())
    here = before.nodes if before is not None else ()
    able = [
        node
        for node, trouble in found.items()
        if not trouble
        or (node in here and (_is_waiting_for_fence(snapshot.facts, node) or _may_serve_unseen(snapshot.facts, node)))
    ]
    spared = {node: _why_no_new_clients(node, snapshot, heavy) for node in able}
    best = [node for node in able if not spared[node]]
    if best:
        return _build_published_nodes_choice(best, {**found, **spared}, heavy, able=able)
    if able:
        kept = [node for node in able if node not in snapshot.maintenance] or able  # one that is only busy goes first
        return _build_published_nodes_choice(
            kept,
            {**found, **spared},
            heavy,
            f"there is no other: {'; '.join(f'{node}: {spared[node]}' for node in kept)}",
            able=able,
        )
    blind = not any(snapshot.facts.node(node).reachable for node in found)
    if not keep_last and not blind:
        return _build_published_nodes_choice([], found, heavy)
    if before is None:
        return None
    last = [node for node in found if node in before.nodes]
    if blind or len(last) < 2:
        return _build_published_nodes_choice(
            last, found, heavy, "no node can be seen: left as it is" if blind else "no node serves: the last one stays"
        )
    seen = [node for node in last if snapshot.facts.node(node).reachable]
    return _build_published_nodes_choice((seen or last)[:1], found, heavy, "no node serves: the last one stays")


def _build_published_nodes_choice(
    nodes: list[str], reasons: dict[str, str], heavy: frozenset[str], but: str = "", able: Iterable[str] = ()
) -> PublishedNodesChoice:
    left = tuple((node, reason) for node, reason in reasons.items() if node not in nodes)
    return PublishedNodesChoice(tuple(nodes), heavy, left, but, frozenset(able).difference(nodes))


def choose_moving_addresses(addresses: Iterable[str], facts: ClusterFacts, choice: PublishedNodesChoice) -> set[str]:
    """Choose among the addresses that ctdb moves. One that a spared node has is left out, if a chosen node has another
    one of its IP version. The address of a failed node stays, because it is about to move."""
    holders, every = address_holders(facts), set(addresses)
    served = {ip_address(one).version for one in every if holders.get(one) in choice.nodes}
    return {one for one in every if holders.get(one) not in choice.spared or ip_address(one).version not in served}


def _is_waiting_for_fence(facts: ClusterFacts, name: str) -> bool:
    """True if the node waits until its peer has been fenced, and then continues to serve. The name stays on this node.

    A node without quorum waits for its network instead, and that may take days."""
    node = facts.node(name)
    return node.reachable and (
        bool(node.fencing)
        or any(
            (side.suspended and not is_primary_without_quorum(side))
            or is_given_up_by_frozen_peer(facts, node, resource)
            for resource, side in node.sides
        )
    )


def _may_serve_unseen(facts: ClusterFacts, name: str) -> bool:
    """Whether the node is running and only slow to answer, so that it may still serve. A node on which a look hangs
    does not count, because clients may hang on the same disk."""
    slow = facts.is_only_slow(name) and bool(facts.sign_of_life(name))
    return slow and not facts.node(name).look_hangs and name not in facts.nodes_fenced


def _why_no_new_clients(node: str, snapshot: ClusterSnapshot, heavy: frozenset[str]) -> str:
    """Why a node that serves should get no new clients; "" if it may."""
    if node in snapshot.maintenance:
        return "it is in maintenance"
    if node not in heavy:
        return ""
    load = _load_of_node(snapshot, node)
    if load is None:
        return "it was too loaded when that was last known"
    sessions = f", {load.sessions} SMB sessions" if load.sessions is not None else ""
    return f"it is too loaded: {load.per_core:.2f} for each core{sessions}"


def _overloaded_nodes(snapshot: ClusterSnapshot, limits: LoadLimits, before: frozenset[str]) -> frozenset[str]:
    """Return the nodes that are too loaded now, or were and are not below the low limits yet. A node whose load is
    unknown keeps its last verdict."""
    found: set[str] = set()
    for node in snapshot.health.serving.obstacles:
        load = _load_of_node(snapshot, node)
        if load is None:
            found |= before & {node}
            continue
        readings = (
            (load.per_core, limits.load_high, limits.load_low),
            (load.sessions, limits.sessions_high, limits.sessions_low),
        )
        for value, high, low in readings:
            if not high:
                continue
            if node in before if value is None else value > high or (node in before and value >= low):
                found.add(node)
    return frozenset(found)


def _load_of_node(snapshot: ClusterSnapshot, node: str) -> NodeLoad | None:
    return next((load for load in snapshot.loads if load.node == node), None)
