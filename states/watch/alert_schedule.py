"""Decides when alerts are sent: once for each alarm, again while it stays, and once more when it has gone. Pure.

Times are seconds since the epoch; so `since` and `told` still mean something after a restart.
"""

from __future__ import annotations

import re
from enum import Enum

from attrs import evolve, frozen

from states.model.problem import Problem, Severity

CLEAR_DELAY_SECONDS = 5.0
"""Seconds an alarm has to be away before it counts as gone: what comes and goes is one alarm, not twenty."""
STARTUP_GRACE_SECONDS = 60.0
"""Seconds after a start in which nothing that stood before is called cleared: the cluster has yet to be looked at."""
CORRECTION_PAUSES_SECONDS = (5.0, 10.0, 30.0, 60.0, 300.0, 900.0)
"""Seconds from an alert to its first correction, to the second, and so on. The last value is repeated."""
_NUMBER = re.compile(r"(?<![\w./:-])\d{1,18}(?:\.\d+)?(?= (%|[KMGT]iB|blocks|attempts|failed|times|are left))")
_TIME_SPAN = re.compile(r"(?<![\w./:-])\d{1,18}(?:\.\d+)? (?:s|min|h|hours|days)\b(?: \d{1,2} (?:min|h)\b)?")


class AlertPhase(Enum):
    """Why an alarm is told now."""

    __hash__ = object.__hash__

    RAISED = "raised"  # it is new, or worse than it was
    REPEATED = "repeated"  # it is still there
    CLEARED = "cleared"  # its cause has gone


@frozen
class Alert:
    """An alarm as it is told. `since`: when it was raised; `at`: when this came to pass. `corrected`: it is repeated
    because the last one has become untrue."""

    alarm: Problem
    phase: AlertPhase
    since: float
    at: float
    corrected: bool = False


@frozen
class ActiveAlarm:
    """An alarm that was told and has not ended. `told`: when last; `gone`: since when it is not seen any more.
    `outdated`: the gist that was told, if the alarm says something else by now. `corrections`: how many were told."""

    alarm: Problem
    since: float
    told: float
    gone: float | None = None
    outdated: str = ""
    corrections: int = 0

    @property
    def next_correction_time(self) -> float:
        """The earliest time for its next correction."""
        return self.told + CORRECTION_PAUSES_SECONDS[min(self.corrections, len(CORRECTION_PAUSES_SECONDS) - 1)]


def alarm_text_for_comparison(alarm: Problem) -> str:
    """Return an alarm's text in a coarse form, for telling whether the alarm has changed. A size counts by its power of
    two, except in a notice. Times, counts and percentages do not count."""

    def coarsen_number(found: re.Match[str]) -> str:
        matters = alarm.severity is not Severity.NOTICE and found[1].endswith("iB")
        return str(int(float(found[0])).bit_length()) if matters else "some"

    evidence = "" if alarm.kind.evidence_is_a_tally else alarm.evidence
    text = "\n".join((alarm.severity.value, alarm.what, evidence, alarm.remedy))
    return _NUMBER.sub(coarsen_number, _TIME_SPAN.sub("some time", text))


def update_alarms_and_alerts(
    standing: tuple[ActiveAlarm, ...],
    alarms: tuple[Problem, ...],
    now: float,
    repeat: float = 0.0,
    settle: float = CLEAR_DELAY_SECONDS,
) -> tuple[tuple[ActiveAlarm, ...], tuple[Alert, ...]]:
    """Return the alarms that are active now, and the alerts that have to be sent. `repeat`: seconds after which an
    active alarm is sent again, 0: never."""
    seen = {alarm.key: alarm for alarm in alarms}
    kept: list[ActiveAlarm] = []
    told: list[Alert] = []
    for one in standing:
        alarm = seen.pop(one.alarm.key, None)
        after, phase = (
            _update_vanished_alarm(one, now, settle)
            if alarm is None
            else _update_persisting_alarm(one, alarm, now, repeat)
        )
        if phase is not None:
            corrected = phase is AlertPhase.REPEATED and bool(after.outdated)
            told.append(Alert(after.alarm, phase, after.since, now, corrected))
            after = evolve(after, told=now, outdated="", corrections=after.corrections + corrected)
        if phase is not AlertPhase.CLEARED:
            kept.append(after)
    for alarm in seen.values():
        told.append(Alert(alarm, AlertPhase.RAISED, now, now))
        kept.append(ActiveAlarm(alarm, now, now))
    return tuple(kept), tuple(told)


def _update_vanished_alarm(one: ActiveAlarm, now: float, settle: float) -> tuple[ActiveAlarm, AlertPhase | None]:
    # so far ahead: the clock was set back
    since = now if one.gone is None or one.gone > now + STARTUP_GRACE_SECONDS else one.gone
    return evolve(one, gone=since), AlertPhase.CLEARED if now - since >= settle else None


def _update_persisting_alarm(
    one: ActiveAlarm, alarm: Problem, now: float, repeat: float
) -> tuple[ActiveAlarm, AlertPhase | None]:
    one = evolve(one, told=min(one.told, now))  # the clock may have been set back
    said = one.outdated or alarm_text_for_comparison(evolve(one.alarm, kind=alarm.kind))  # a stored kind is bare
    after = evolve(one, alarm=alarm, gone=None, outdated="" if alarm_text_for_comparison(alarm) == said else said)
    if alarm.severity.rank > one.alarm.severity.rank:
        return after, AlertPhase.RAISED
    again = (repeat > 0 and now - one.told >= repeat) or (after.outdated and now >= after.next_correction_time)
    return after, AlertPhase.REPEATED if again else None


def next_alert_time(
    standing: tuple[ActiveAlarm, ...], repeat: float = 0.0, settle: float = CLEAR_DELAY_SECONDS
) -> float | None:
    """When `update_alarms_and_alerts` has to be asked again though no new snapshot came; None: never."""
    ends = [one.gone + settle for one in standing if one.gone is not None]
    again = [one.told + repeat for one in standing if one.gone is None and repeat > 0]
    corrections = [one.next_correction_time for one in standing if one.gone is None and one.outdated]
    return min(ends + again + corrections, default=None)


def merge_unsent_alerts(before: Alert, after: Alert) -> Alert:
    """Merge two unsent alerts about one alarm. The later one counts, but it stays RAISED if the alarm was never
    announced."""
    unheard = before.phase is AlertPhase.RAISED and after.phase is AlertPhase.REPEATED
    if unheard:
        return evolve(after, phase=AlertPhase.RAISED, corrected=False)
    return evolve(after, corrected=True) if before.corrected and after.phase is AlertPhase.REPEATED else after
