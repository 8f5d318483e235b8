"""Notices that a node has stood still for some seconds, which is too short for DRBD to give it up."""

from __future__ import annotations

from collections import deque

from attrs import define, field

from orchestrator.node.follow.follower_messages import Heartbeat
from states.subjects.history.records import Pause, PauseCause

STALL_SECONDS = 2.0
"""A heartbeat that is so late by the node's own clock shows a stall. A slow network does not count."""
BUSY_LOAD = 4.0
"""With so many runnable processes for each core, the follower may be late although the node works."""
KEPT_STALLS = 8


@define
class StallDetector:
    """`found`: the last stalls of all nodes."""

    found: deque[Pause] = field(factory=lambda: deque(maxlen=KEPT_STALLS))
    _uptimes: dict[str, float] = field(factory=dict)

    def forget(self, node: str) -> None:
        """A new follower has begun there."""
        self._uptimes.pop(node, None)

    def add(self, beat: Heartbeat, *, every: float, cores: int, at: float) -> None:
        """`every`: seconds between two heartbeats. `at`: when this one came, seconds since the epoch."""
        before, self._uptimes[beat.node] = self._uptimes.get(beat.node, beat.uptime), beat.uptime
        gap = beat.uptime - before
        if gap >= every + STALL_SECONDS and beat.averages[0] < BUSY_LOAD * max(cores, 1):
            key = f"{beat.node} stalled {beat.uptime} {gap:.2f}"
            why = f"{beat.node} stood still."
            self.found.append(Pause(at - gap + every / 2, at, beat.node, PauseCause.STALL, why, key))
