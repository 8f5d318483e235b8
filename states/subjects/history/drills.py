"""The crash of a drill that has passed is a planned stop."""

from __future__ import annotations

from collections.abc import Iterable

from attrs import evolve

from states.subjects.history.periods import Period, ServiceLevel
from states.subjects.history.records import Deed

EARLY_SECONDS = 5.0
"""An outage is dated by the last sign of life before it, and by another clock than the drill."""


def with_drills(periods: list[Period], drills: Iterable[Deed]) -> list[Period]:
    """Only the first outage of a drill is planned. A second one is a real fault."""
    found = list(periods)
    for drill in drills:
        has_crashed = serves_again = False
        for place, one in enumerate(found):
            if drill.at - EARLY_SECONDS <= one.start < drill.until:
                serves_again |= has_crashed and one.service is ServiceLevel.SERVED
                is_crash = one.service is ServiceLevel.OUTAGE and not serves_again
                has_crashed |= is_crash
                found[place] = evolve(one, drill=drill, service=ServiceLevel.PLANNED if is_crash else one.service)
    return found
