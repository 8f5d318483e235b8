"""The machine of a node's connection for DRBD's quorum: of a copy to the tie-breaker, or of the tie-breaker to both."""

from __future__ import annotations

from enum import Enum

from states.model.goal import WantedResource
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import ConnectionState, Direction, TransitionTrigger
from states.model.state_table import OnNodes, Row
from states.subjects.quorum import steps as kinds


class TieBreakerLink(Enum):
    """States of that connection."""

    APART = "Apart"
    CONNECTING = "Connecting"
    VOTING = "Voting"


T, US, AWAITED, EACH = TieBreakerLink, TransitionTrigger.US, TransitionTrigger.AWAITED, OnNodes.EACH
IDLE = (ConnectionState.MISSING, ConnectionState.STAND_ALONE, ConnectionState.UNKNOWN, ConnectionState.DISCONNECTING)

# fmt: off
#              event                from          to            by  step          on
JOINING = (Row("tie",               T.APART,      T.CONNECTING, US, kinds.TIE,   EACH, because="DRBD's quorum needs its vote when a node is lost", way=Direction.UP),)
FOUND   =  Row("tie_breaker_found", T.CONNECTING, T.VOTING,     AWAITED, way=Direction.UP)
LEAVING = (Row("untie",             T.VOTING,     T.APART,      US, kinds.UNTIE, EACH, because="no other node needs its vote any more", way=Direction.DOWN),)
# fmt: on
TABLE = (*JOINING, FOUND, *LEAVING)


def classify_tie_breaker_link(side: ResourceOnNode, wanted: WantedResource) -> TieBreakerLink:
    """The state of this node's connection."""
    if side.node == wanted.tie_breaker:
        links = side.several_peers if side.configured and len(side.several_peers) >= len(wanted.nodes) else ()
    else:
        links = () if side.tie is None else (side.tie,)
    if not links or any(link.state in IDLE for link in links):
        return T.APART
    return T.VOTING if all(link.state is ConnectionState.CONNECTED for link in links) else T.CONNECTING
