"""How much a running resync has left, and how long that takes, from one look."""

from __future__ import annotations

from collections.abc import Iterable

from attrs import frozen

from states.model.resource_on_node import ResourceOnNode
from states.model.size_format import format_size

LONG_RESYNC_SECONDS = 30.0
"""Neither `down` nor the lease is held up by a resync that needs longer."""


@frozen
class ResyncEstimate:
    """`left`: KiB. `rate`: KiB per second; None while that is not known, or if nothing is copied."""

    left: int
    rate: float | None

    @property
    def seconds_left(self) -> float | None:
        return self.left / self.rate if self.rate else None

    @property
    def is_long(self) -> bool:
        return (self.seconds_left or 0.0) > LONG_RESYNC_SECONDS

    def __str__(self) -> str:
        left, seconds = f"{format_size(self.left)} left", self.seconds_left
        return left if seconds is None else f"{left}, about {format_time_left(seconds)} at {format_size(self.rate)}/s"


def estimate_resync(sides: Iterable[ResourceOnNode]) -> ResyncEstimate:
    """For all volumes together, at the rate that DRBD has measured. Each side counts the same blocks."""
    counted = [
        (sum(one.out_of_sync or 0 for one in side.each), sum(one.resync_rate or 0 for one in side.volumes))
        for side in sides
    ]
    return ResyncEstimate(max(left for left, _ in counted), max(rate for _, rate in counted) or None)


def format_time_left(seconds: float) -> str:
    """A time span in two units at most, such as "3 days 4 h"."""
    if seconds < 120:
        return f"{seconds:.0f} s"
    hours, minutes = divmod(round(seconds / 60), 60)
    parts = (
        zip(divmod(round(seconds / 3600), 24), ("days", "h"), strict=True)
        if hours >= 48
        else ((hours, "h"), (minutes, "min"))
    )
    return " ".join(f"{count} {unit}" for count, unit in parts if count)
