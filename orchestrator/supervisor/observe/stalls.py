"""Notices short pauses: a node that has stood still, and a service's address that was silent."""

from __future__ import annotations

from collections import deque

from attrs import define, field

from orchestrator.node.follow.follower_messages import Heartbeat
from states.history.records import Pause, PauseCause
from states.model.service_checks import CheckRound, CheckRoute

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


SILENCE_SECONDS = 2.5
"""A silence that was heard for less is one lost ping, or the asking node's own cable has just come back."""
RETRY_SECONDS = 0.5
"""An address is back for about so long before the next ping or connection finds that out."""


@define
class AddressSilenceDetector:
    """Detects short silences of one service's address. It trusts only a node that has pinged this address before, and
    that reaches other machines."""

    _pinged: CheckRoute | None = None
    _since: float | None = None
    _heard_at: float = 0.0

    def forget(self) -> None:
        """Reset the detector, because the service does not run or is being worked on."""
        self._pinged = self._since = None

    def add(self, found: CheckRound, *, began: float, ended: float, failing_since: float) -> Pause | None:
        """Take in a round of checks, and return the silence that it ends, if any. `failing_since`: when a fault began
        that this round is the first to see."""
        only_slow = found.busy and found.address_answered  # one lost ping, in a round that took long anyway
        if found.route != self._pinged:
            self.forget()
        elif self._since is None and not found.pinged and found.neighbour_answered and not only_slow:
            self._since, self._heard_at = failing_since, began
        if found.pinged:
            self._pinged = found.route
        if self._since is None or not found.address_answered:
            return None
        since, until, self._since = self._since, ended - RETRY_SECONDS, None
        self._pinged = found.route if found.pinged else None  # it may block pings from now on
        if until - self._heard_at < SILENCE_SECONDS:
            return None
        server = found.route.server
        why = f"{found.address} on {server} did not answer."
        return Pause(since, until, server, PauseCause.SILENCE, why, f"{found.address} silent {since:.1f}")
