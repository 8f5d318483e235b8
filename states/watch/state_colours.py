"""The colours and names by which every screen shows a state."""

from __future__ import annotations

from enum import Enum

from states.diagnosis import Cause
from states.machines.resource import classify_pair
from states.machines.resource_pair import Pair
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import Layer, Node, ReplicationState, Resource

GOOD: frozenset[Enum] = frozenset(
    {Resource.DUAL_PRIMARY, Resource.PRIMARY, Resource.SECONDARY, Layer.UP, Node.REACHABLE}
)
BAD: frozenset[Enum] = frozenset(
    {
        Layer.FAILED,
        Layer.HUNG,
        Node.UNREACHABLE,
        Resource.SPLIT_BRAIN,
        Resource.DIVERGED,
        Resource.UNRELATED,
        Resource.SUSPECT,
        Resource.FROZEN,
        Resource.UNKNOWN,
    }
)
HARMLESS_CAUSES = frozenset(
    {
        Cause.RESYNCING,
        Cause.DOWN,
        Cause.PEER_DOWN,
        Cause.NO_METADATA,
        Cause.NEVER_SYNCED,
        Cause.NOT_CONNECTED,
        Cause.BEHIND,
        Cause.BY_HAND,
    }
)
"""Diagnoses of a pair that is only not up."""


class HealthColour(Enum):
    """The colour of a state: well, bad, or in between."""

    __hash__ = object.__hash__

    WELL = "well"
    BAD = "bad"
    BETWEEN = "between"


def health_colour_of_state(state: Enum) -> HealthColour:
    """Return the colour for a state of any machine."""
    return HealthColour.WELL if state in GOOD else HealthColour.BAD if state in BAD else HealthColour.BETWEEN


def shown_state(pair: Pair) -> Resource:
    """The state of a resource for people and their scripts."""
    return state_beside_primary(classify_pair(pair)) if pair.primary_sides else classify_pair(pair)


def state_beside_primary(state: Resource) -> Resource:
    """Return the state to show for a resource that has a Primary: Degraded in place of Down or Unconfigured. To the
    table, a resource is Down if one side lacks its disk, because the next step is to attach it. With a Primary it
    serves all the same."""
    return Resource.DEGRADED if state in (Resource.DOWN, Resource.UNCONFIGURED) else state


def connection_state_label(side: ResourceOnNode) -> str:
    """The state of the replication while that does something, else that of the connection."""
    copying = side.connected and side.replication not in (ReplicationState.ESTABLISHED, ReplicationState.UNKNOWN)
    return side.replication.value if copying else side.connection.value
