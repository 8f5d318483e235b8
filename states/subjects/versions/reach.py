"""How far back the versions reach, and whether that is as far as cluster.toml asks for."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import advise_decision
from states.model.size_format import format_size
from states.subjects.versions.problems import GuardReport
from states.subjects.versions.room import DAY_SECONDS, PoolLevel

VERSIONS_SHORT = ProblemKind("versions-short", Severity.WARNING, evidence_is_a_tally=True)
WEEK_SECONDS = 7 * DAY_SECONDS
LEAST_SECONDS_FOR_FORECAST = 3 * DAY_SECONDS
MOST_NAMED = 3


def format_reach(seconds: float) -> str:
    """Format a reach in the largest unit of which it has two."""
    for unit, length in (("weeks", WEEK_SECONDS), ("days", DAY_SECONDS), ("hours", 3600)):
        if seconds >= 2 * length:
            return f"{seconds // length:.0f} {unit}"
    return f"{max(seconds, 0) // 60:.0f} min"


def describe_reach(reports: Sequence[GuardReport], now: float) -> str:
    """Return a sentence without its full stop; "" if there is no version."""
    having = [set(one.versions) for one in reports]
    if not (versions := set[int]().union(*having)):
        return ""
    words = f"Versions reach back {format_reach(now - min(versions))}"
    one_sided = len(versions - set.intersection(*having))
    return f"{words}. Only one node has {one_sided} of the {len(versions)}" if one_sided else words


def describe_writable(reports: Sequence[GuardReport]) -> str:
    """Return a sentence without its full stop; "" if no stop of the writes is ahead."""
    left = [one.writable_bytes for one in reports if one.writable_bytes is not None]
    if not left or any(one.stopped_by for one in reports):
        return ""
    return f"Writes are stopped after {format_size(min(left) / 1024)} more of new or changed data"


def reach_problem(
    resource: str, reports: Sequence[GuardReport], now: float, wanted_seconds: int, format_time: Callable[[float], str]
) -> Problem | None:
    """Warn for a week after a version that cluster.toml asks for has given way, and from a week before the first one
    will."""
    advice = advise_decision("add room to the pools, or lower `keep_days` and `keep_weeks`", "versions-short")
    asked = f"cluster.toml asks for {format_reach(wanted_seconds)}"
    lost = sorted(
        {at for one in reports for at, when in one.gave_way if now - when < WEEK_SECONDS and now - at < wanted_seconds}
    )
    if lost:
        named = ", ".join(map(format_time, lost[-MOST_NAMED:]))
        more = f" and {len(lost) - MOST_NAMED} older ones" if len(lost) > MOST_NAMED else ""
        what = f"versions have given way to new data, although {asked}"
        return Problem(VERSIONS_SHORT, resource, what, f"deleted: those of {named}{more}", advice)
    for one in reports:
        reach = now - min(one.versions, default=now)
        if one.pool is None or reach < LEAST_SECONDS_FOR_FORECAST:
            continue
        held = one.pool.use.size_bytes - one.pool.use.free_bytes - one.mapped_bytes
        spare = max(one.pool.use.bytes_above(PoolLevel.LOW), 0)
        if held > 0 and spare * reach / held < min(WEEK_SECONDS, wanted_seconds - WEEK_SECONDS - reach):
            what = f"the oldest versions will give way within a week, although {asked}"
            seen = f"{format_reach(reach)} take {format_size(held / 1024)} on {one.node}, and {format_size(spare / 1024)} are left"
            return Problem(VERSIONS_SHORT, resource, what, seen, advice)
    return None
