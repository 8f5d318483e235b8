"""The kinds of steps that connect a tie-breaker, and stop it."""

from __future__ import annotations

from functools import partial

from states.model.goal import WantedResource
from states.model.resource_on_node import Connection, PeerDevice, ResourceOnNode
from states.model.state_enums import (
    ConnectionState,
)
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
