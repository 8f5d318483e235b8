"""Finds the addresses whose clients have no server although a node serves, in clusters in which both nodes serve."""

from __future__ import annotations

from collections.abc import Iterable

from states.health.serving_summary import ServingSummary
from states.machines.addresses import address_holders
from states.model.facts import ClusterFacts


def unserved_addresses(addresses: Iterable[str], facts: ClusterFacts, serving: ServingSummary) -> tuple[str, ...]:
    """Return the addresses that are on no serving node. The nodes are not looked at in the same moment. So an address
    that is seen nowhere counts only if a node is known not to serve: otherwise it is on its way to that node. Nothing
    is known of the addresses of a node that may run."""
    idle = [facts.node(name) for name in serving.obstacles if name not in serving.nodes]
    if not serving.nodes or not idle:
        return ()
    seen_at = max(facts.node(name).seen_at for name in serving.nodes)
    known = all(node.seen_at >= seen_at if node.reachable else node.name in facts.nodes_fenced for node in idle)
    holders = address_holders(facts)
    return tuple(one for one in addresses if (holders[one] not in serving.nodes if one in holders else known))
