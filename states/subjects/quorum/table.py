"""The machine of a node's connection for DRBD's quorum: of a copy to the tie-breaker, or of the tie-breaker to both."""

from __future__ import annotations

from enum import Enum
from functools import partial

from states.model.goal import WantedResource
from states.model.resource_on_node import Connection, PeerDevice, ResourceOnNode
from states.model.state_enums import (
    ConnectionState,
    Direction,
    TransitionTrigger,
)
from states.model.state_table import OnNodes, Row
from states.model.step_definition import ITSELF, NONE, StepKind


def _tied(wanted: WantedResource, side: ResourceOnNode) -> ResourceOnNode:
    state = ConnectionState.CONNECTING
    if side.node == wanted.tie_breaker:
        peers = [(Connection(name, state), PeerDevice(name)) for name in sorted(wanted.nodes)]
        return side.with_peers(peers).changed(configured=True)
    return side.with_tie(Connection(wanted.tie_breaker, state)).changed(on_no_quorum=wanted.on_no_quorum, in_force=None)


TIE = StepKind(
    "connect-tie-breaker",
    30,
    NONE,
    ITSELF,
    rules=("quorum-unsupported",),
    effect=lambda planned: planned.with_sides(partial(_tied, planned.wanted)),
)
UNTIE = StepKind(
    "stop-tie-breaker",
    60,
    NONE,
    ITSELF,
    effect=lambda planned: planned.with_sides(lambda side: side.without_further_peers().changed(configured=False)),
)


class TieBreakerLink(Enum):
    """States of that connection."""

    APART = "Apart"
    CONNECTING = "Connecting"
    VOTING = "Voting"


T, US, AWAITED, EACH = TieBreakerLink, TransitionTrigger.US, TransitionTrigger.AWAITED, OnNodes.EACH
IDLE = (ConnectionState.MISSING, ConnectionState.STAND_ALONE, ConnectionState.UNKNOWN, ConnectionState.DISCONNECTING)

# fmt: off
#              event                from          to            by  step          on
JOINING = (Row("tie",               T.APART,      T.CONNECTING, US, TIE,   EACH, because="DRBD's quorum needs its vote when a node is lost", way=Direction.UP),)
FOUND   =  Row("tie_breaker_found", T.CONNECTING, T.VOTING,     AWAITED, way=Direction.UP)
LEAVING = (Row("untie",             T.VOTING,     T.APART,      US, UNTIE, EACH, because="no other node needs its vote any more", way=Direction.DOWN),)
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


MACHINES = {"tie-breaker": TABLE}
