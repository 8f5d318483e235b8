"""Lays the conditions that several supervisors recorded on one line of time, and says what clients got in each period.

Each watch is put in order by itself, so that a clock that differs shifts a border and never swaps two conditions.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Iterator
from enum import Enum
from itertools import groupby, pairwise, takewhile

from attrs import evolve, frozen

from states.health.data_safety import CopiesState
from states.history.records import (
    SIGN_ON_NODE_SECONDS,
    WRITES_WAITED,
    Condition,
    Deed,
    DeedKind,
    HistoryRecord,
    Served,
    SignOfLife,
)
from states.model.layer_names import layer_id
from states.model.step_kinds import Action

STILL_WATCHING_SECONDS = 45.0
"""A watch goes on if its last sign of life is not older."""
BRIDGE_SECONDS = 60.0
"""If nothing is known for no longer than this beside an outage, that time belongs to the outage."""
COMMAND_LAG_SECONDS = 2.0
"""An outage was caused by a command that is seen so soon after its beginning."""
LOOK_AFTER_COMMAND_SECONDS = 10.0
"""An outage that lasts longer than this after its command has ended is no longer planned."""
RESTART_SECONDS = 300.0
"""An outage that was last seen longer ago may have been ended by another supervisor."""


class ServiceLevel(Enum):
    """What clients got."""

    SERVED = "served"
    OUTAGE = "outage"
    PLANNED = "planned"  # stopped by a command, or in maintenance
    UNKNOWN = "unknown"
    UNWATCHED = "unwatched"


@frozen
class Period:
    """A stretch of time with one condition; None while no supervisor watched. `cut`: the watch before such a stretch
    ran on a node, and broke off. `drill`: it begins during this drill, which has passed."""

    start: float
    end: float
    condition: Condition | None
    service: ServiceLevel = ServiceLevel.UNWATCHED
    cut: bool = False
    drill: Deed | None = None

    @property
    def seconds(self) -> float:
        """The length of the period."""
        return self.end - self.start


def periods_from_records(records: Iterable[HistoryRecord], now: float) -> list[Period]:
    """Return the periods that cover all time from the first condition until `now`, without gaps."""
    conditions: dict[str, list[Condition]] = {}
    signs: dict[str, SignOfLife] = {}
    stops: list[Deed] = []
    for record in records:
        if isinstance(record, Condition):
            conditions.setdefault(record.watch, []).append(record)
        elif isinstance(record, SignOfLife):
            signs[record.watch] = max(record, signs.get(record.watch, record), key=lambda one: (one.at, one.ended))
        elif (
            isinstance(record, Deed)
            and record.what is DeedKind.STEP
            and record.step.kind is Action.STOP_LAYER
            and layer_id(record.step.subject).kind == "address"
        ):
            stops.append(record)
    watches = sorted((_corrected(found) for found in conditions.values()), key=lambda one: (one[0].at, one[0].watch))
    lasts = [signs.get(found[0].watch, SignOfLife(found[-1].at, "")) for found in watches]
    ends = [max(last.at, found[-1].at) for found, last in zip(watches, lasts, strict=True)]
    if ends:
        latest = max(range(len(ends)), key=lambda place: (not lasts[place].ended, ends[place]))
        followed = any(found[0].at > ends[latest] for found in watches)
        now = max(now, min(max(ends), now + STILL_WATCHING_SECONDS) + 0.001)  # the writer's clock may be ahead
        if not lasts[latest].ended and not followed and now - ends[latest] <= STILL_WATCHING_SECONDS:
            ends[latest] = now
    broke_off = {last.watch for last in lasts if last.on_node and not last.ended}
    for place, following in enumerate(watches[1:]):
        if lasts[place].watch in broke_off and ends[place] < following[0].at:
            ends[place] = _conclude_watch(watches[place], ends[place], lasts[place].wait, following[0])
    periods = _with_outage_of_cut_off_leader(_merge_watches(watches, ends, broke_off, now))
    return list(_judge_service(_with_gaps_of_shutdowns(periods, stops)))


def start_of_open_outage(records: Iterable[HistoryRecord], now: float) -> float | None:
    """Return when the outage that the newest records show began. Return None if they show no outage, or a planned one,
    or are old."""
    periods = periods_from_records(records, now)
    if periods and periods[-1].service is ServiceLevel.UNWATCHED and periods[-1].seconds <= RESTART_SECONDS:
        periods.pop()
    return min(
        (one.start for one in takewhile(lambda one: one.service is ServiceLevel.OUTAGE, periods[::-1])), default=None
    )


def _conclude_watch(found: list[Condition], last_sign: float, wait: float, following: Condition) -> float:
    """Return the end of a watch that broke off on a node. If the next watch finds one node lost and the other serving,
    writes have waited for the lost node meanwhile, and conditions for that wait are added to `found`."""
    last, died = found[-1], min(last_sign + SIGN_ON_NODE_SECONDS / 2, following.at)
    whole = last.served is Served.YES and last.copies is CopiesState.EQUAL and not last.lost
    went_on = following.served is Served.YES and following.lost and set(following.nodes) <= set(last.nodes)
    if not (whole and went_on and 0 < wait < following.at - died <= BRIDGE_SECONDS):
        return died
    alone = evolve(following, at=died + wait, watch=last.watch, number=0)
    found += [evolve(alone, at=died, served=Served.NO, nodes=(), why=WRITES_WAITED, writes_waited=True), alone]
    return following.at


def _corrected(conditions: list[Condition]) -> list[Condition]:
    """The conditions of one watch, without those that a later one has corrected."""
    found: list[Condition] = []
    for one in sorted(conditions, key=lambda one: one.number):
        while found and found[-1].at >= one.at:
            found.pop()
        found.append(one)
    return found


def _merge_watches(watches: list[list[Condition]], ends: list[float], broke_off: set[str], now: float) -> list[Period]:
    """Merge the watches into one sequence of periods. Where watches overlap, the younger one counts, unless the older
    one knows better."""
    edges = sorted({min(at, now) for at in (*(one.at for found in watches for one in found), *ends, now)})
    cells: list[Condition | None] = [None] * (len(edges) - 1)
    for found, end in zip(watches, ends, strict=True):
        for one, until in zip(found, [*(one.at for one in found[1:]), end], strict=True):
            for place in range(bisect_left(edges, min(one.at, now)), bisect_left(edges, min(until, now))):
                there = cells[place]
                if there is None or not _knows_better(there, one):
                    cells[place] = one
    periods: list[Period] = []
    for (start, end), cell in zip(pairwise(edges), cells, strict=True):
        last = periods[-1].condition if periods else None
        if periods and last is cell:
            periods[-1] = evolve(periods[-1], end=end)
        else:
            periods.append(Period(start, end, cell, cut=cell is None and last is not None and last.watch in broke_off))
    return periods


def _knows_better(one: Condition, other: Condition) -> bool:
    """Whether condition `one` is better evidence than `other`. A supervisor that sees the service run knows better than
    one that does not. But a node that has lost its cable sees its own service run, so checks that get no answer from
    that node count more."""
    if one.served is Served.YES:
        return other.served is not Served.YES and not _finds_no_answer(other, one)
    return other.served is Served.YES and _finds_no_answer(one, other)


def _finds_no_answer(found: Condition, serving: Condition) -> bool:
    """Whether `found` shows the nodes of `serving` as lost but not known to be off, and clients as not served. `found`
    does not count if it was seen on a node that is shut out, because that node is the one without its cable."""
    if found.served is not Served.NO or not serving.nodes or not set(serving.off) <= set(found.lost):
        return False
    return set(serving.nodes) <= set(found.lost) - set(found.off)


def _with_outage_of_cut_off_leader(periods: list[Period]) -> list[Period]:
    """Move the start of an outage back to when the leader's node was cut off. A supervisor whose node has lost its
    clients' cable sees its service run, and its peer lost although DRBD is connected. If the peer's checks then get no
    answer, clients have not been served since that loss."""
    found = list(periods)
    for place in reversed(range(len(found) - 1)):
        one, then = found[place], found[place + 1].condition
        seen = one.condition
        if seen is None or then is None or seen.served is not Served.YES or one.seconds > BRIDGE_SECONDS:
            continue
        if seen.lost and not seen.off and seen.copies is CopiesState.EQUAL and _finds_no_answer(then, seen):
            found[place] = evolve(one, condition=then)
    return found


def _with_gaps_of_shutdowns(periods: list[Period], stops: list[Deed]) -> list[Period]:
    """Fill the short unwatched gaps that shutdowns leave. A node that shuts down stops its supervisor first. The node's
    service stops right then, unless it is left to the next supervisor. In that case clients are served until that
    supervisor has taken the address away."""
    found = list(periods)
    for place in reversed(range(1, len(found) - 1)):
        last, gap, then = found[place - 1 : place + 2]
        if last.condition is None or then.condition is None or gap.condition is not None:
            continue
        leaving = set(last.condition.nodes) & set(then.condition.leaving)
        if not leaving or _is_served(then) or gap.seconds > LOOK_AFTER_COMMAND_SECONDS:
            continue
        stopped = (one.at for one in stops if one.node in leaving and gap.start < one.at < then.end)
        border = min(stopped, default=gap.start)
        found[place - 1 : place + 2] = evolve(last, end=border), evolve(then, start=border)
    return found


def _is_served(period: Period) -> bool:
    return period.condition is not None and period.condition.served is Served.YES


def _judge_service(periods: list[Period]) -> Iterator[Period]:
    runs = [(served, list(run)) for served, run in groupby(periods, _is_served)]
    for place, (served, run) in enumerate(runs):
        if served:
            yield from (evolve(one, service=ServiceLevel.SERVED) for one in run)
        else:
            before = runs[place - 1][1][-1].condition if place else None
            after = runs[place + 1][1][0].condition if place + 1 < len(runs) else None
            yield from _mark_planned(_judge_unserved_run(run, before, after), before)


def _judge_unserved_run(run: list[Period], before: Condition | None, after: Condition | None) -> list[Period]:
    """Mark each period of a run that was not seen served as an outage, unknown or unwatched. A node that is lost and
    then found serving may have served all the time, except while its writes waited."""
    seen = [one.condition.served for one in run if one.condition is not None]
    moved = before is not None and after is not None and not set(before.nodes) & set(after.nodes)
    outage = bool({Served.NO, Served.PARTLY} & set(seen)) or (moved and bool(seen))
    last = next((one.condition for one in reversed(run) if one.condition is not None), None)
    # if several nodes are lost, the supervisor may only have lost its own network
    outage = outage or (after is None and last is not None and last.served is Served.LOST and len(last.lost) < 2)
    if moved and not seen and run[0].cut and run[0].seconds <= RESTART_SECONDS and _has_lost_servers(before, after):
        return [
            evolve(one, service=ServiceLevel.OUTAGE) for one in run
        ]  # the supervisor has died with the node that served

    waited_until = 0.0 if outage else max((one.condition.waited_until for one in run if one.condition), default=0.0)
    run = [part for one in run for part in _split_period(one, waited_until)]

    def service(place: int, one: Period) -> ServiceLevel:
        if one.end <= waited_until:
            return ServiceLevel.OUTAGE
        if one.condition is None:
            followed = place + 1 < len(run)
            bridged = one.seconds <= BRIDGE_SECONDS and place > 0 and (followed or after is not None)
            return ServiceLevel.OUTAGE if outage and (bridged or (one.cut and followed)) else ServiceLevel.UNWATCHED
        unclear = one.condition.served is Served.UNKNOWN and one.seconds > BRIDGE_SECONDS
        return ServiceLevel.OUTAGE if outage and not unclear else ServiceLevel.UNKNOWN

    return [evolve(one, service=service(place, one)) for place, one in enumerate(run)]


def _has_lost_servers(before: Condition | None, after: Condition | None) -> bool:
    return before is not None and after is not None and bool(before.nodes) and set(before.nodes) <= set(after.lost)


def _split_period(period: Period, at: float) -> tuple[Period, ...]:
    return (evolve(period, end=at), evolve(period, start=at)) if period.start < at < period.end else (period,)


def _mark_planned(run: list[Period], before: Condition | None) -> list[Period]:
    """Mark the planned part of an outage. An outage is planned from its beginning for as long as a person's command or
    mark explains it. A command that is typed to end an outage does not make the outage a planned one."""

    def is_wanted(found: Condition) -> bool:
        servers = set(before.nodes) if before is not None else set()
        marked = bool(found.marked) and servers <= set(found.marked)
        return marked or (found.command and not servers & set(found.lost))

    wanted = [one for one in run if one.condition is not None and is_wanted(one.condition)]
    first = next((one for one in run if one.service is ServiceLevel.OUTAGE), None)
    if first is None or not wanted or wanted[0].start - first.start > COMMAND_LAG_SECONDS:
        return run
    until = wanted[0].end
    for one in wanted[1:]:
        unwatched = sum(gap.seconds for gap in run if gap.condition is None and until <= gap.start < one.start)
        if one.start - until - unwatched <= LOOK_AFTER_COMMAND_SECONDS:
            until = one.end
    if run[-1].end - until <= LOOK_AFTER_COMMAND_SECONDS:
        until = run[-1].end
    return [
        evolve(one, service=ServiceLevel.PLANNED) if one.service is ServiceLevel.OUTAGE and one.end <= until else one
        for one in run
    ]
