"""Groups periods and deeds into incidents, and adds up what clients got in a stretch of time."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Collection, Iterable, Iterator
from enum import Enum
from itertools import chain, groupby

from attrs import evolve, frozen

from states.health.data_safety import CopiesState
from states.history.pauses import with_pauses
from states.history.periods import BRIDGE_SECONDS, Period, ServiceLevel, periods_from_records
from states.history.records import Deed, DeedKind, HistoryRecord, alarm_without_age
from states.model.problem import Severity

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


CALM_SECONDS = 5.0
"""Trouble that follows sooner belongs to the same incident."""
FLICKER_SECONDS = 3.0
"""Shorter trouble is no incident, if clients were served and nothing was done."""
DEED_BEFORE_SECONDS, DEED_AFTER_SECONDS = 30.0, 10.0
"""A deed belongs to an incident that begins so soon after it, or that ended so shortly before it."""
NOT_SERVED = (ServiceLevel.OUTAGE, ServiceLevel.PLANNED)


class IncidentKind(Enum):
    """The worst that happened in an incident, the worst first."""

    OUTAGE = "outage"
    COPIES_DIFFER = "copies-differ"
    CRITICAL = "critical"
    UNKNOWN = "unknown"
    PLANNED = "planned"
    NO_SPARE = "no-spare"
    WARNING = "warning"
    NOTICE = "notice"


GRAVE_TROUBLES = frozenset({IncidentKind.OUTAGE, IncidentKind.COPIES_DIFFER, IncidentKind.UNKNOWN})


@frozen
class Outage:
    """A stretch of time in which clients were not served. `exact`: one supervisor saw all of it. `may_be_longer`:
    it borders on a time of which nothing is known."""

    start: float
    end: float
    planned: bool
    exact: bool
    ongoing: bool
    may_be_longer: bool = False


@frozen
class Incident:
    """A stretch of trouble, an alarm or a group of deeds that the history shows as one entry. `periods`: those of the
    trouble. `before`, `after`: the periods beside them. `alarm`: the sentence of an alarm that is all of the incident.
    `severity`: the worst that this alarm had."""

    start: float
    end: float
    ongoing: bool = False
    periods: tuple[Period, ...] = ()
    before: Period | None = None
    after: Period | None = None
    deeds: tuple[Deed, ...] = ()
    alarm: str = ""
    severity: Severity = Severity.NOTICE

    @property
    def outages(self) -> tuple[Outage, ...]:
        """Each stretch in which clients were not served."""
        found, before = [], self.before
        for service, group in groupby(self.periods, lambda one: one.service):
            run = list(group)
            if service in NOT_SERVED:
                after = next((one for one in self.periods if one.start >= run[-1].end), self.after)
                seen = [one.condition for one in (before, *run, after) if one is not None]
                exact = before is not None and None not in seen and len({one.watch for one in seen if one}) == 1
                exact = exact and all(one.number for one in seen if one)
                blind = (
                    before is None or _may_go_on(run[0], before) or (after is not None and _may_go_on(run[-1], after))
                )
                planned = service is ServiceLevel.PLANNED
                found.append(Outage(run[0].start, run[-1].end, planned, exact, after is None, blind))
            before = run[-1]
        return tuple(found)

    @property
    def began_on_purpose(self) -> bool:
        """Whether a command or a maintenance explains how the incident began."""
        first = self.periods[0] if self.periods else None
        if first is None or first.condition is None or first.service is ServiceLevel.OUTAGE:
            return False
        found = first.condition
        explained = (found.command or bool(found.marked)) and set(found.lost) <= set(found.marked)
        return first.service is ServiceLevel.PLANNED or explained

    @property
    def copies_differed(self) -> bool:
        """Whether the copies had different data. If a disk fails, one node reports it a moment before the other one,
        and that moment does not count."""
        seen = [(one.seconds, one.condition) for one in self.periods if one.condition is not None]
        differing = [seconds for seconds, one in seen if one.copies is CopiesState.DIFFER]
        return bool(differing) and (sum(differing) >= FLICKER_SECONDS or not any(one.diskless for _, one in seen))

    @property
    def kind(self) -> IncidentKind:
        """The worst that happened in this incident."""
        services = {one.service for one in self.periods}
        if ServiceLevel.OUTAGE in services:
            return IncidentKind.OUTAGE
        if self.copies_differed:
            return IncidentKind.COPIES_DIFFER
        if sum(one.seconds for one in self.periods if one.service is ServiceLevel.UNKNOWN) >= FLICKER_SECONDS:
            return IncidentKind.UNKNOWN
        if ServiceLevel.PLANNED in services or self.began_on_purpose:
            return IncidentKind.PLANNED
        return IncidentKind.NO_SPARE if any(map(_lacks_spare, self.periods)) else IncidentKind(self.severity.value)


@frozen
class History:
    """The history of a cluster from `since` to `until`. An incident that reaches into that time is included whole."""

    since: float
    until: float
    periods: tuple[Period, ...]
    incidents: tuple[Incident, ...]
    verifies: tuple[Deed, ...]
    drills: tuple[Deed, ...] = ()
    jobs: tuple[Deed, ...] = ()

    def seconds(self, service: ServiceLevel) -> float:
        """Return the total length of the periods in which clients got this service."""
        return sum(one.seconds for one in self.periods if one.service is service)

    @property
    def outages(self) -> list[Outage]:
        """The outages that were not planned."""
        found = (one for incident in self.incidents for one in incident.outages if not one.planned)
        return [one for one in found if one.end > self.since and one.start < self.until]

    @property
    def availability(self) -> float | None:
        """The served part of the time that was either served or an outage, 0 to 1. None if there is no such time."""
        served, down = self.seconds(ServiceLevel.SERVED), self.seconds(ServiceLevel.OUTAGE)
        return served / (served + down) if served + down else None


def history_from_records(records: Collection[HistoryRecord], since: float, until: float | None, now: float) -> History:
    """Build the history from records, which may come in any order. `until`: None for `now`."""
    deeds = sorted({one for one in records if isinstance(one, Deed)}, key=lambda one: (one.at, one.about, one.node))
    earliest = {one.key: one for one in reversed(deeds)}  # a slow look dates a node's record too late
    deeds = [one for one in deeds if not one.key or earliest[one.key] is one]
    drills = [one for one in deeds if one.what is DeedKind.DRILL]
    begun_before_ended = sorted((one for one in deeds if one.what is DeedKind.JOB), key=lambda job: (job.at, job.until))
    jobs = {(job.at, job.by, job.about): job for job in begun_before_ended}
    periods = with_drills(with_pauses(periods_from_records(records, now), records), drills)
    troubles = list(_troubles(periods))
    found = _with_deeds(troubles, list(_lone_alarms(periods, troubles)), deeds)
    latest = periods[-1].end if periods else now
    until = latest if until is None else min(until, latest)
    whole = [Period(since, periods[0].start if periods else until, None), *periods]
    cut = (evolve(one, start=max(one.start, since), end=min(one.end, until)) for one in whole)
    return History(
        since,
        until,
        tuple(one for one in cut if one.seconds > 0),
        tuple(one for one in found if one.end >= since and one.start <= until and not _is_flicker(one)),
        tuple(one for one in deeds if one.what is DeedKind.VERIFY and since <= one.at <= until),
        tuple(one for one in drills if since <= one.at <= until),
        tuple(job for job in jobs.values() if since <= job.at <= until),
    )


def _may_go_on(edge: Period, beside: Period) -> bool:
    """Whether an outage may reach from its period `edge` into the one beside it. A node's own record has both ends."""
    is_recorded = edge.condition is not None and not edge.condition.number
    is_hidden = beside.service in (ServiceLevel.UNKNOWN, ServiceLevel.UNWATCHED) and beside.seconds >= FLICKER_SECONDS
    return is_hidden and not is_recorded


def _lacks_spare(period: Period) -> bool:
    return period.condition is not None and (
        period.condition.copies is not CopiesState.EQUAL or bool(period.condition.lost or period.condition.idle)
    )


def _is_flicker(incident: Incident) -> bool:
    done = incident.deeds or incident.outages or incident.alarm
    return not done and incident.end - incident.start < FLICKER_SECONDS


def _troubles(periods: list[Period]) -> Iterator[Incident]:
    """Each stretch in which clients were not served, or the next fault would have stopped that."""
    groups: list[list[int]] = []
    for place, one in enumerate(periods):
        if one.service in (*NOT_SERVED, ServiceLevel.UNKNOWN) or _lacks_spare(one):
            between = periods[groups[-1][-1] + 1 : place] if groups else []
            calm = sum(each.seconds for each in between if each.condition is not None)
            follows = calm < CALM_SECONDS and sum(each.seconds for each in between) <= BRIDGE_SECONDS
            if groups and (follows or (one.drill is not None and one.drill == periods[groups[-1][-1]].drill)):
                groups[-1].append(place)
            else:
                groups.append([place])
    for group in groups:
        first, last = group[0], group[-1]
        after = periods[last + 1] if last + 1 < len(periods) else None
        inside = tuple(periods[first : last + 1])
        yield Incident(
            inside[0].start, inside[-1].end, after is None, inside, periods[first - 1] if first else None, after
        )


def _lone_alarms(periods: list[Period], troubles: list[Incident]) -> Iterator[Incident]:
    """Yield an incident for each alarm that began outside of all trouble. An alarm that stands for weeks must not
    swallow what happens meanwhile. A critical alarm also gets its own incident during a trouble that is milder by then.
    Each incident has the latest wording of its alarm."""
    watched = [(one, one.condition) for one in periods if one.condition is not None]
    spans: dict[str, list[Incident]] = {}
    standing: set[str] = set()
    for period, condition in watched:
        for alarm in condition.alarms:
            known = spans.setdefault(key := alarm_without_age(alarm), [])
            start, severity = period.start, condition.severity_of(alarm) or Severity.NOTICE
            if known and (key in standing or start - known[-1].end <= BRIDGE_SECONDS):
                earlier = known.pop()
                start, severity = earlier.start, max(severity, earlier.severity, key=lambda one: one.rank)
            known.append(Incident(start, period.end, period.end == periods[-1].end, alarm=alarm, severity=severity))
        standing = set(map(alarm_without_age, condition.alarms))
    for found in chain.from_iterable(spans.values()):
        around = (one for one in troubles if one.start - CALM_SECONDS <= found.start < one.end)
        if not any(found.severity is not Severity.CRITICAL or _is_grave_near(one, found.start) for one in around):
            yield found


def _is_grave_near(trouble: Incident, at: float) -> bool:
    """Whether the trouble was grave around the time `at`. The incident of a short outage lasts until the lost node is
    back, which can take days."""
    near = tuple(one for one in trouble.periods if one.start - CALM_SECONDS <= at < one.end + BRIDGE_SECONDS)
    return evolve(trouble, periods=near).kind in GRAVE_TROUBLES


def _with_deeds(troubles: list[Incident], alarms: list[Incident], deeds: list[Deed]) -> list[Incident]:
    """All incidents, oldest first, each with its deeds. Deeds that belong to none make incidents of their own, except
    commands and marks that disturbed nothing."""
    starts, found = [one.start for one in troubles], [*troubles, *alarms]
    owned: dict[int, list[Deed]] = {}
    alone: list[list[Deed]] = []
    for deed in (one for one in deeds if one.what not in (DeedKind.VERIFY, DeedKind.DRILL, DeedKind.JOB)):
        place = _trouble_of_deed(troubles, bisect_right(starts, deed.at) - 1, deed)
        if place is None and deed.what in (DeedKind.COMMAND, DeedKind.MAINTENANCE):
            continue
        if place is None:
            near = (
                number
                for number, one in enumerate(alarms, len(troubles))
                if -CALM_SECONDS <= deed.at - one.start <= BRIDGE_SECONDS
            )
            place = next(near, None)
        if place is not None:
            owned.setdefault(place, []).append(deed)
        elif alone and deed.at - alone[-1][-1].at <= 2 * BRIDGE_SECONDS:
            alone[-1].append(deed)
        else:
            alone.append([deed])
    found = [evolve(one, deeds=tuple(owned.get(place, ()))) for place, one in enumerate(found)]
    found += [Incident(group[0].at, group[-1].at, deeds=tuple(group)) for group in alone]
    return sorted(found, key=lambda one: (one.start, one.alarm))


def _trouble_of_deed(troubles: list[Incident], last: int, deed: Deed) -> int | None:
    """Return the index of the trouble that a deed belongs to, or None. `last`: the place of the last trouble that began
    before the deed, or -1."""
    if last >= 0 and deed.at <= troubles[last].end:
        return last
    causes = deed.what not in (DeedKind.STEP, DeedKind.FAILED_STEP)
    lead = DEED_BEFORE_SECONDS if causes else CALM_SECONDS
    if last + 1 < len(troubles) and troubles[last + 1].start - deed.at <= lead:
        return last + 1
    return last if last >= 0 and deed.at - troubles[last].end <= DEED_AFTER_SECONDS else None
