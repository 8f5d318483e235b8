"""Turns the snapshots of one watch into the numbered and dated conditions of the history."""

from __future__ import annotations

import math
from ipaddress import ip_interface

from attrs import define, evolve, field, frozen

from orchestrator.config import Config
from orchestrator.drbd.files import MIN_PING_TIMEOUT_TENTHS
from orchestrator.node.lease import is_supervisor_holder
from orchestrator.node.redacting_transport import SecretRedactor
from states.history.records import Condition, Served
from states.watch.cluster_condition import (
    MAX_BACKDATE_SECONDS,
    MAX_LOOK_DELAY_SECONDS,
    condition_of,
    is_same_condition,
    wait_for_silent_peer,
    when_condition_began,
)
from states.watch.cluster_snapshot import ClusterSnapshot, UnseenChange

PING_INTERVAL_SECONDS = 1.0
"""DRBD's `ping-int` wherever a silent peer has consequences."""
REPEAT_SECONDS = 86400.0
"""After which a condition is given again, so that old records can be dropped."""


def link_timeout_seconds(config: Config) -> float:
    """Return the seconds that DRBD needs on average to give up a silent peer."""
    tenths = max(MIN_PING_TIMEOUT_TENTHS, *(one.ping_timeout for one in config.resource.values()))
    return tenths / 10 + PING_INTERVAL_SECONDS / 2


def moving_addresses(config: Config) -> tuple[str, ...]:
    """Return the client addresses that move between the nodes when both nodes serve."""
    return tuple(str(ip_interface(one).ip) for one in config.samba.addresses)


@frozen
class OutageEnd:
    """The last end of an outage: the condition before it, and when a look first showed that clients were served."""

    unserved: Condition
    outage_began: float
    seen_at: float


@define(eq=False)
class ConditionTracker:
    """Derives the history's conditions from one watch's snapshots. `started`: when a repair last started a layer on
    each node."""

    config: Config
    watch: str
    started: dict[str, float] = field(factory=dict)
    _last: Condition | None = None
    _snapshot: ClusterSnapshot | None = None
    _recovery: OutageEnd | None = None
    _turned: float = -math.inf
    _waited_until: float = -math.inf
    _command_ended: float = -math.inf

    def new_conditions(self, snapshot: ClusterSnapshot, now: float) -> list[Condition]:
        """Return the conditions that this snapshot adds to the history. Most snapshots add none."""
        return [*self._redate_recovery(), *self._changes(snapshot, now)]

    @property
    def serving_from_the_start(self) -> tuple[str, ...]:
        """The nodes that serve, if clients were served in every snapshot of this watch."""
        return self._last.nodes if self._last is not None and self._recovery is None else ()

    def date_back_start(self, at: float) -> list[Condition]:
        """Date the start of service back to `at`, if clients were served from the first snapshot on. Returns the
        condition to record, if any."""
        if self._last is None or not self.serving_from_the_start or at >= self._turned:
            return []
        self._turned = at
        return [self._numbered(evolve(self._last, at=at))]

    def _redate_recovery(self) -> list[Condition]:
        """Move the end of the last outage to the time when the repair's last step ended. A look can show the service
        before the repair has reported that time."""
        last, recovery = self._last, self._recovery
        if last is None or recovery is None or last.served is not Served.YES:
            return []
        ended = max((self.started.get(node, -math.inf) for node in last.nodes), default=-math.inf)
        earliest = max(recovery.outage_began, recovery.seen_at - MAX_LOOK_DELAY_SECONDS, self._command_ended)
        if ended == self._turned or not earliest < ended <= recovery.seen_at or self._waited_until > recovery.seen_at:
            return []
        longer = [evolve(recovery.unserved, at=self._turned)] if ended > self._turned else []
        self._turned = ended
        return [self._numbered(one) for one in (*longer, evolve(last, at=ended))]

    def _changes(self, snapshot: ClusterSnapshot, now: float) -> list[Condition]:
        before, self._snapshot, last = self._snapshot or snapshot, snapshot, self._last
        due = last is None or now - last.at >= REPEAT_SECONDS
        if not due and not _may_condition_differ(before, snapshot):
            return []
        addresses = moving_addresses(self.config)
        new = evolve(condition_of(snapshot, command=_is_command_at_work(snapshot), addresses=addresses), at=now)
        if new.served is Served.LOST:
            new = evolve(new, waited_until=_when_silent_node_was_given_up(snapshot))
        if _is_command_at_work(before) and not _is_command_at_work(snapshot):
            self._command_ended = now
        found = self._wait_for_peer(snapshot)
        if last is None or due or not is_same_condition(new, last):
            found.append(self._change(new, snapshot, (*before.unseen_changes, *snapshot.unseen_changes)))
        return found

    def _wait_for_peer(self, snapshot: ClusterSnapshot) -> list[Condition]:
        """Return the conditions that begin and end a wait for a silent peer, if there was one. `_turned` stays, so that
        a freeze that is seen a moment later is dated back over this wait."""
        last, after = self._last, max(self._turned, self._waited_until)
        if last is None:
            return []
        found = wait_for_silent_peer(last, snapshot, after=after, link_timeout=link_timeout_seconds(self.config))
        if found is None:
            return []
        waiting, self._waited_until = found
        return [self._numbered(waiting), self._numbered(evolve(last, at=self._waited_until))]

    def _change(self, new: Condition, snapshot: ClusterSnapshot, changes: tuple[UnseenChange, ...]) -> Condition:
        last = self._last
        at = when_condition_began(
            new,
            last,
            snapshot,
            turned=self._turned,
            started=self.started,
            link_timeout=link_timeout_seconds(self.config),
            changes=changes,
            command_ended=self._command_ended,
        )
        if last is None or (last.served is Served.YES) is not (new.served is Served.YES):
            self._recovery = None if last is None else OutageEnd(last, self._turned, new.at)
            self._turned = at
        why = new.why and SecretRedactor.from_config(self.config).redact_text(new.why)
        return self._numbered(evolve(new, at=at, why=why))

    def _numbered(self, new: Condition) -> Condition:
        self._last = evolve(new, watch=self.watch, number=self._last.number + 1 if self._last else 1)
        return self._last


def _is_command_at_work(snapshot: ClusterSnapshot) -> bool:
    return any(holder and not is_supervisor_holder(holder) for _, holder in snapshot.leases)


def _when_silent_node_was_given_up(snapshot: ClusterSnapshot) -> float:
    """Return when DRBD gave up its link to a silent node; 0 unless the link fell silent together with a node."""
    found = (at for _, at in snapshot.gave_up for _, since in snapshot.silent if 0 < at - since <= MAX_BACKDATE_SECONDS)
    return min(found, default=0.0)


def _may_condition_differ(one: ClusterSnapshot, other: ClusterSnapshot) -> bool:
    """Facts are compared by identity: most snapshots only have newer counters."""
    return one.facts is not other.facts or any(
        getattr(one, name) != getattr(other, name) for name in ("alarms", "leases", "marks", "silent", "gave_up")
    )
