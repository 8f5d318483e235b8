"""Corrects the periods of the history by what the nodes know themselves. Supervisors miss what is short, and what
happens while none of them runs."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable
from itertools import takewhile

from attrs import evolve

from states.health.data_safety import CopiesState
from states.history.periods import LOOK_AFTER_COMMAND_SECONDS, Period, ServiceLevel
from states.history.records import Condition, HistoryRecord, Pause, PauseCause, Served


def with_pauses(periods: list[Period], records: Iterable[HistoryRecord]) -> list[Period]:
    """Return the periods with the pauses that the nodes have recorded marked as outages. Of several records of one
    pause the earliest counts, because a slow look dates it too late."""
    pauses: dict[str, Pause] = {}
    for one in sorted((one for one in records if isinstance(one, Pause)), key=lambda one: (one.at, one.until)):
        pauses.setdefault(one.key, one)
    found = list(periods)
    for pause in pauses.values():
        serving = _last_serving(found, pause.at)
        if serving is not None and pause.at < pause.until and _concerns_clients(pause, serving, found):
            _apply(found, pause, serving)
    return found


def _place_of(periods: list[Period], at: float) -> int:
    return bisect_right(periods, at, key=lambda one: one.start) - 1


def _last_serving(periods: list[Period], at: float) -> Condition | None:
    earlier = (periods[place] for place in range(_place_of(periods, at), -1, -1))
    return next((one.condition for one in earlier if one.service is ServiceLevel.SERVED), None)


def _concerns_clients(pause: Pause, serving: Condition, periods: list[Period]) -> bool:
    if pause.cause is PauseCause.UNIT and periods[_place_of(periods, pause.at)].condition is not None:
        return False
    if pause.cause is PauseCause.SILENCE:  # an outage that a supervisor has seen is dated by better evidence
        during = periods[_place_of(periods, pause.at) : _place_of(periods, pause.until) + 1]
        return pause.node in serving.nodes and all(one.service is ServiceLevel.SERVED for one in during)
    whole = serving.copies is CopiesState.EQUAL and not serving.lost
    return pause.node in serving.nodes or (pause.cause is PauseCause.STALL and whole and bool(serving.nodes))


def _split_at(periods: list[Period], at: float) -> int:
    """Return the index of the period that begins at `at`, and split a period in two if that is needed."""
    place = _place_of(periods, at)
    one = periods[place]
    if one.start < at < one.end:
        periods[place : place + 1] = evolve(one, end=at), evolve(one, start=at)
    return place + (one.start < at)


def _apply(periods: list[Period], pause: Pause, serving: Condition) -> None:
    first, after = _split_at(periods, pause.at), _split_at(periods, pause.until)
    waited = pause.cause is PauseCause.FREEZE
    unserved = evolve(serving, served=Served.NO, nodes=(), why=pause.why, writes_waited=waited)
    for place in range(first, after):
        one = periods[place]
        if one.service is ServiceLevel.SERVED and one.condition is not None:
            condition = evolve(one.condition, served=Served.NO, nodes=(), why=pause.why, writes_waited=waited)
            periods[place] = evolve(one, condition=condition, service=ServiceLevel.OUTAGE)
        elif one.service is not ServiceLevel.PLANNED:
            periods[place] = evolve(
                one, condition=one.condition or evolve(unserved, number=0), service=ServiceLevel.OUTAGE
            )
    if pause.cause in (PauseCause.FREEZE, PauseCause.UNIT):
        _trim_guesses(periods, pause, first, after)


def _trim_guesses(periods: list[Period], pause: Pause, first: int, after: int) -> None:
    """Cut an outage back to the times that the pause proves. Time without a supervisor was counted as part of the
    outage, and so was the wait for the look that ended it."""
    if first and periods[first - 1].condition is None and periods[first - 1].service is ServiceLevel.OUTAGE:
        periods[first - 1] = evolve(periods[first - 1], service=ServiceLevel.UNWATCHED)
    late = list(takewhile(lambda one: one.service is ServiceLevel.OUTAGE, periods[after:]))
    seen = next((one for one in periods[after + len(late) :][:1] if one.service is ServiceLevel.SERVED), None)
    if seen is None or seen.condition is None or pause.node not in seen.condition.nodes:
        return
    if seen.start - pause.until <= LOOK_AFTER_COMMAND_SECONDS and any(one.condition is None for one in late):
        periods[after : after + len(late) + 1] = [evolve(seen, start=pause.until)]
