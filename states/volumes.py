"""A resource of several volumes as one resource for each of them: DRBD's handshake, and most safety rules, are about one volume.

A volume's view has the node's own facts and, for that resource, the Sides of that volume. So whatever reads a resource with one volume
reads a view.
"""

from __future__ import annotations

from collections.abc import Callable

from states.facts import ClusterFacts, NodeFacts, Side, joined
from states.identifiers import Identifiers


def of_each(side: Side, change: Callable[[Side], Side]) -> Side:
    """The side with a change made to each of its volumes."""
    return joined(tuple([change(one) for one in side.each]))


def identifiers_of(side: Side) -> tuple[Identifiers | None, ...]:
    """Those of each volume."""
    return tuple([one.identifiers for one in side.each])


def unread(side: Side) -> bool:
    """The identifiers of a volume are not known."""
    return None in identifiers_of(side)


def numbers_of(facts: ClusterFacts, resource: str) -> tuple[int, ...]:
    """The numbers of a resource's volumes; none where it has only one volume."""
    return tuple(sorted({one.volume for node in facts.nodes for one in node.side(resource).volumes}))


def by_volume(facts: ClusterFacts, resource: str) -> tuple[ClusterFacts, ...]:
    """A view for each volume of a resource, in the order of their numbers; only the facts themselves where it has one volume."""
    if resource in facts.views:
        return facts.views[resource]
    numbers = numbers_of(facts, resource)
    if numbers:
        each = zip(*(_views(node, resource, numbers) for node in facts.nodes), strict=True)
        facts.views[resource] = tuple(map(ClusterFacts, each))
    return facts.views.get(resource, (facts,))


def _views(node: NodeFacts, resource: str, numbers: tuple[int, ...]) -> list[NodeFacts]:
    if not node.knows(resource):
        return [node] * len(numbers)
    side = node.side(resource)
    known = {one.volume: one for one in side.volumes}
    return [node.with_side(resource, known.get(number) or side.of_volume(number)) for number in numbers]


def merged(views: tuple[ClusterFacts, ...], resource: str) -> ClusterFacts:
    """The facts again that `by_volume` has taken apart, after something has changed in them. The nodes' own are those of the first."""
    if len(views) == 1:
        return views[0]
    return ClusterFacts(tuple(
        node.with_side(resource, joined(tuple([view.node(node.name).side(resource) for view in views]))) if node.knows(resource) else node
        for node in views[0].nodes))
