"""A ticket says that a node's copy has every confirmed write, for as long as its disk stays UpToDate.

With `fencing resource-and-stonith`, a Primary confirms no write without its peer until that peer is off or Outdated.
Both end the ticket: it is kept in /run, and it names the generation identifiers, which every resync changes. An
arbiter that leaves the loser running ends no ticket, so it says itself whether one still counts.
"""

from __future__ import annotations

from states.model.facts import NodeFacts
from states.model.goal import WantedResource
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import DiskState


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
