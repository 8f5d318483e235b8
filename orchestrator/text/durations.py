"""Lengths of time as people write them (30s, 1.5h, 7d), and moments as messages write them."""

from __future__ import annotations

import re
from datetime import UTC, datetime
from fractions import Fraction
from typing import NamedTuple

TIME_OF_DAY = "([01]?[0-9]|2[0-3]):([0-5][0-9])"


class TimeUnit(NamedTuple):
    """The unit of a key of cluster.toml, which declares it as `Annotated[int, SECONDS]`."""

    name: str
    seconds: Fraction


MILLISECONDS = TimeUnit("milliseconds", Fraction(1, 1000))
TENTHS = TimeUnit("0.1 s", Fraction(1, 10))
SECONDS = TimeUnit("seconds", Fraction(1))
HOURS = TimeUnit("hours", Fraction(3600))
DAYS = TimeUnit("days", Fraction(86400))

UNIT_SECONDS: dict[str, Fraction | int] = {
    "ms": Fraction(1, 1000),
    "s": 1,
    "m": 60,
    "min": 60,
    "h": 3600,
    "d": 86400,
    "w": 7 * 86400,
}
DURATION = re.compile(rf"^([0-9]{{1,9}}(?:\.[0-9]{{1,9}})?) ?({'|'.join(UNIT_SECONDS)})$")


def parse_duration(text: str) -> Fraction | None:
    """Its seconds, without a rounding error. None for any other text."""
    found = DURATION.fullmatch(text)
    return None if found is None else Fraction(found[1]) * UNIT_SECONDS[found[2]]


# A time in a problem's words. It is in UTC, because a supervisor and its readers may be in different zones.


def format_utc(at: float) -> str:
    """Format seconds since the epoch, to the minute."""
    return f"{datetime.fromtimestamp(at, UTC):%Y-%m-%d %H:%M} UTC"
