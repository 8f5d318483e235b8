"""Detects a stuck resync from the state of both sides and the clock. Pure. Times are the orchestrator's monotonic
seconds.

Signs, and where they were reported: the counters do not move; one side stays SyncSource or SyncTarget while the other
has long ended (LINBIT/drbd #40); a side goes on though nothing is left (ganeti #1868: `sync'ed:100.0% (0/15360)M`,
stalled); connected, one side Inconsistent, and nobody copies (linstor-server #203); paused by somebody. Each may be
seen for a moment in a healthy resync, so each has to stay.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from enum import Enum

from attrs import evolve, field, frozen

from states.diagnosis import diagnose_without_evidence
from states.diagnosis.stall_symptoms import (
    SYNC_SOURCE_STATES,
    SYNC_TARGET_STATES,
    describe_resync_anomalies,
    is_inconsistent_without_resync,
    is_resync_paused,
)
from states.machines.resource_pair import Pair
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.resource_on_node import ResourceOnNode
from states.model.resync_estimate import ResyncEstimate
from states.model.size_format import format_size
from states.model.state_enums import ReplicationState

# How a resync gets on: percent, rate and ETA from counters of blocks out of sync, and for how long nothing moved.
#
# Units: KiB and seconds. The rate is that of the last few samples, so that a change of speed shows.


RATE_WINDOW_SAMPLES = 8
"""Samples the rate is taken over."""


@frozen
class ResyncProgress:
    """A resync as its counters tell it. `total`: what was out of sync when it was first seen."""

    total: int = 0
    left: int = 0
    samples: tuple[tuple[float, int], ...] = ()
    moved_at: float | None = None

    def with_sample(self, now: float, left: int) -> ResyncProgress:
        """Return the progress with one more reading. If more is out of sync than before, a new resync has begun, and
        the count starts again. A small increase does not count, because the two nodes count at different moments."""
        if not self.samples or left > (self.samples[0][1] if self.left else 0):
            return ResyncProgress(max(left, 1), left, ((now, left),), now)
        moved = now if left < self.left else self.moved_at
        return evolve(self, left=left, samples=(*self.samples, (now, left))[-RATE_WINDOW_SAMPLES:], moved_at=moved)

    @property
    def rate(self) -> float | None:
        """KiB per second over the last samples; None while that cannot be said."""
        if len(self.samples) < 2:
            return None
        (first_at, first), (last_at, last) = self.samples[0], self.samples[-1]
        return (first - last) / (last_at - first_at) if last_at > first_at and first > last else None

    @property
    def estimate(self) -> ResyncEstimate:
        """The estimate for the rest of the resync, at the current rate."""
        return ResyncEstimate(self.left, self.rate)

    @property
    def eta(self) -> float | None:
        """Seconds until nothing is left, at this rate."""
        return self.estimate.seconds_left

    @property
    def percent(self) -> float:
        """How much of what was out of sync has been copied. A first count of 0 is older than the resync."""
        began = self.left or len(self.samples) > 1
        return 100.0 * (1 - self.left / self.total) if self.total and began else 0.0

    def seconds_without_progress(self, now: float) -> float:
        """Seconds since the counters last moved."""
        return now - self.moved_at if self.moved_at is not None else 0.0


RESYNC_STUCK = ProblemKind("resync-stuck", Severity.WARNING, only_leader_knows=True)
R = ReplicationState
SYMPTOM_GRACE_SECONDS = 30.0
"""Seconds that an odd look of both sides may last before it counts. A busy node has told of the end of a resync 13 s
after its peer."""


class StallSymptom(Enum):
    """A sign that a resync is stuck."""

    __hash__ = object.__hash__

    STILL = "nothing is copied"
    LATCHED = "one side goes on, the other has ended"
    NOTHING_LEFT = "nothing is left, and it does not end"
    IDLE = "one side is Inconsistent, and nobody copies"
    PAUSED = "paused"


@frozen
class SeenStallSymptom:
    """One sign of one resource, and since when it was seen."""

    resource: str
    sign: StallSymptom
    since: float


@frozen
class StallTracker:
    """The signs that are seen, however short a time yet."""

    seen: tuple[SeenStallSymptom, ...] = field(default=())

    def with_current_symptoms(
        self, pairs: Iterable[Pair], progress: Mapping[str, ResyncProgress], now: float
    ) -> StallTracker:
        """Return the tracker with the signs that these pairs show now. A sign that is gone is forgotten."""
        before = {(one.resource, one.sign): one.since for one in self.seen}
        found = [
            (pair.wanted.name, sign, since)
            for pair in pairs
            for sign, since in stall_symptoms(pair, progress.get(pair.wanted.name)).items()
        ]
        return StallTracker(
            tuple(
                [
                    SeenStallSymptom(name, sign, before.get((name, sign), now) if since is None else since)
                    for name, sign, since in found
                ]
            )
        )

    def lasting_symptoms(self, pair: Pair, now: float) -> tuple[SeenStallSymptom, ...]:
        """Return the signs of one resource that have lasted too long."""
        return tuple(
            one
            for one in self.seen
            if one.resource == pair.wanted.name and now - one.since >= _tolerated_seconds(one, pair)
        )

    def stuck_resync_alarm(self, pair: Pair, facts: ClusterFacts, now: float) -> Problem | None:
        """Return the alarm for a resource's stuck resync, or None. Counters that stand still without any other sign
        give None, because the state SyncStalled has an alarm already."""
        found = self.lasting_symptoms(pair, now)
        if all(one.sign is StallSymptom.STILL for one in found):
            return None
        name = pair.wanted.name
        severity = Severity.NOTICE if all(one.sign is StallSymptom.PAUSED for one in found) else Severity.WARNING
        stuck = evolve(pair, ledger=evolve(pair.ledger, stalled=pair.ledger.stalled | {name}))
        _, summary, type_next = diagnose_without_evidence(stuck, facts)
        lasted = "; ".join(f"{one.sign.value}, for {now - one.since:.0f} s" for one in found)
        return Problem(
            RESYNC_STUCK,
            name,
            f"{name}: {summary}",
            f"{lasted}; {_describe_both_sides(pair)}",
            type_next,
            severity=severity,
        )


def stall_symptoms(pair: Pair, progress: ResyncProgress | None) -> dict[StallSymptom, float | None]:
    """The signs one look at both sides shows, each with since when it is so, None where one look cannot tell."""
    one, other = pair.sides
    if not (one.connected and other.connected):
        return {}
    if is_resync_paused(pair.sides):
        return {StallSymptom.PAUSED: None}
    found: dict[StallSymptom, float | None] = {}
    working = [side for side in pair.sides if side.replication in SYNC_SOURCE_STATES | SYNC_TARGET_STATES]
    if working and progress is not None and progress.moved_at is not None and progress.left:
        found[StallSymptom.STILL] = progress.moved_at
    if len(working) == 1 and any(side.replication is R.ESTABLISHED for side in pair.sides):
        found[StallSymptom.LATCHED] = None
    if any(side.replication in (R.SYNC_SOURCE, R.SYNC_TARGET) and side.out_of_sync == 0 for side in pair.sides):
        found[StallSymptom.NOTHING_LEFT] = None
    if is_inconsistent_without_resync(pair.sides):
        found[StallSymptom.IDLE] = None
    return found


def _tolerated_seconds(stall: SeenStallSymptom, pair: Pair) -> float:
    return pair.wanted.stall_after if stall.sign is StallSymptom.STILL else SYMPTOM_GRACE_SECONDS


def _describe_both_sides(pair: Pair) -> str:
    return "; ".join([*map(_describe_side_replication, pair.sides), *describe_resync_anomalies(pair.sides)])


def _describe_side_replication(side: ResourceOnNode) -> str:
    return f"{side.node} {side.replication.value}, disk {side.disk.value}, {format_size(side.out_of_sync)} out of sync"
