"""When a version is due, and which ones are kept. Times are seconds since the epoch, and days are those of UTC."""

from __future__ import annotations

from collections.abc import Sequence

from states.subjects.versions.room import DAY_SECONDS

HOUR_SECONDS = 3600
FIRST_MONDAY_SECONDS = 4 * DAY_SECONDS
QUIET_WRITES_PER_SECOND = 5
"""A pool serves no request while it deletes a version. So an expired version waits for fewer writes, for up to a day."""


def is_due(last: float | None, now: float, every_hours: int) -> bool:
    """Whether a version is due, which is once in each period. A clock that was set back begins another period, too."""
    period = every_hours * HOUR_SECONDS
    return bool(period) and (last is None or last // period != now // period)


def expired_versions(versions: Sequence[int], now: float, hours: int, days: int, weeks: int) -> list[int]:
    """Return the versions that are no longer kept. All versions stay for `hours`. The first version stays of each of
    the last `days` and `weeks` that have versions.

    Only days with versions count, so neither a wrong clock nor a pair that was off deletes them all. A version
    of the future stays and does not count, because either its clock or today's can be the wrong one."""
    oldest_first = sorted(at for at in versions if at <= now)
    kept = {at for at in oldest_first if now - at < hours * HOUR_SECONDS} | set(oldest_first[-1:])
    for count, seconds in ((days, DAY_SECONDS), (weeks, 7 * DAY_SECONDS)):
        first = {(at - FIRST_MONDAY_SECONDS) // seconds: at for at in reversed(oldest_first)}
        kept.update(list(first.values())[:count])
    return [at for at in oldest_first if at not in kept]
