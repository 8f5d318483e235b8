"""How a resync gets on: percent, rate and ETA from counters of blocks out of sync, and for how long nothing moved.

Units: KiB and seconds. The rate is that of the last few samples, so that a change of speed shows.
"""

from __future__ import annotations

from attrs import evolve, frozen

from states.model.resync_estimate import ResyncEstimate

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
