"""Signatures of a handshake or a resync that gets nowhere, as they were reported against DRBD and as they look from
outside.

Sources: LINBIT/drbd #143 (a handshake that is aborted and begun anew, many times a second), #40 (one side stays
SyncTarget, the other has long ended), ganeti #1868 (8.4.11: `sync'ed:100.0%`, nothing left, stalled), linstor-server
#203 (connected, one side Inconsistent, nothing is copied). None of them was provoked here.
"""

from __future__ import annotations

from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import DiskState, ReplicationState

R = ReplicationState
SYNC_SOURCE_STATES = frozenset({R.STARTING_SYNC_S, R.WF_BITMAP_S, R.SYNC_SOURCE, R.PAUSED_SYNC_S})
SYNC_TARGET_STATES = frozenset({R.STARTING_SYNC_T, R.WF_BITMAP_T, R.WF_SYNC_UUID, R.SYNC_TARGET, R.PAUSED_SYNC_T})
LIVELOCK_MIN_ATTEMPTS = 2
"""Handshakes that came to nothing while a side goes on trying: one may be chance."""


def is_handshake_livelocked(side: ResourceOnNode) -> bool:
    """Whether this side keeps trying to connect after several handshakes that led to no connection."""
    return side.trying and side.peer_device.log is not None and side.peer_device.log.attempts >= LIVELOCK_MIN_ATTEMPTS


def is_inconsistent_without_resync(sides: tuple[ResourceOnNode, ResourceOnNode]) -> bool:
    """Whether one side is Inconsistent and the other UpToDate, while both report that nothing is being copied."""
    return all(side.replication is R.ESTABLISHED for side in sides) and (
        {side.disk for side in sides} == {DiskState.INCONSISTENT, DiskState.UP_TO_DATE}
    )


def is_resync_paused(sides: tuple[ResourceOnNode, ResourceOnNode]) -> bool:
    """Whether the resync is paused, by hand or by a dependency on another resource."""
    return any(side.replication in (R.PAUSED_SYNC_S, R.PAUSED_SYNC_T) for side in sides)


def describe_resync_anomalies(sides: tuple[ResourceOnNode, ResourceOnNode]) -> tuple[str, ...]:
    """Describe the states that a working resync shows only for a moment. If one is seen twice, ten seconds apart, the
    resync is stuck."""
    said = []
    one, other = sides
    for side, peer in ((one, other), (other, one)):
        if side.replication in SYNC_SOURCE_STATES | SYNC_TARGET_STATES and peer.replication is R.ESTABLISHED:
            said.append(f"{side.node} says {side.replication.value}, {peer.node} says it has ended")
        if side.replication in (R.SYNC_SOURCE, R.SYNC_TARGET) and side.out_of_sync == 0:
            said.append(f"{side.node} says {side.replication.value} with nothing left to copy")
    if is_inconsistent_without_resync(sides):
        said.append("one disk is Inconsistent, and nothing is being copied")
    return tuple(said)
