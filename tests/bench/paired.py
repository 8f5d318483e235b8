"""Two things that are measured in turns. A machine that gets slower or faster meanwhile affects both alike."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from random import Random
from statistics import geometric_mean, quantiles
from typing import TypeVar

from attrs import frozen

T = TypeVar("T")
RESAMPLES = 2000


@frozen
class Ratio:
    """A geometric mean, with its 95 % confidence interval."""

    mean: float
    low: float
    high: float

    def __str__(self) -> str:
        return f"{self.mean:.2f} ({self.low:.2f} to {self.high:.2f})"


def in_order(turn: int, rivals: Sequence[T]) -> Iterator[T]:
    """Each one is the first in every second turn."""
    return reversed(rivals) if turn % 2 else iter(rivals)


def ratio_of_turns(ours: Sequence[float], theirs: Sequence[float]) -> Ratio:
    """The interval comes from a bootstrap, which needs about twenty turns."""
    ratios = [one / other for one, other in zip(ours, theirs, strict=True)]
    random = Random(0)
    means = (geometric_mean(random.choices(ratios, k=len(ratios))) for _ in range(RESAMPLES))
    low, *_, high = quantiles(means, n=40)
    return Ratio(geometric_mean(ratios), low, high)
