"""When the next verify of a resource is due, and when it is overdue. Times are seconds since the epoch."""

from __future__ import annotations

from attrs import frozen

from states.machines.resource_pair import Pair
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import STATUS, Advice, orchestrate_command
from states.model.verify_record import VerifyRecord
from states.subjects.verify.rules import nodes_without_verify_alg, why_verify_cannot_run

VERIFY_OVERDUE = ProblemKind("verify-overdue", Severity.WARNING)
DAY_SECONDS, DAY_MINUTES = 86400.0, 1440
RETRY_SECONDS = 3600.0
"""Seconds between the start of a verify that broke off and the next start, at most."""
CLOCK_SKEW_SECONDS = 3600.0
"""A record that is further in the future was written by a wrong clock."""


@frozen
class VerifySchedule:
    """`days`: between two verifies; 0: none is started. `window`: the minutes of the day from which and until which one
    may start; None: always. `waits_first`: the first one is due a period after the schedule began, not at once."""

    days: float
    window: tuple[int, int] | None = None
    waits_first: bool = False

    def is_due(self, record: VerifyRecord, now: float, minute_of_day: int) -> bool:
        """True if a verify is to start now."""
        if not self.days or record.running_on or not self._is_open(minute_of_day):
            return False
        period = self.days * DAY_SECONDS
        # so that a verify which began late in its window does not push the next one to the following day
        early = min(self._window_minutes * 60, period / 2)
        rested = _age(record.started, now) >= min(RETRY_SECONDS, period / 4)
        last = record.last_started or ((record.since or now) if self.waits_first else 0.0)
        return rested and _age(last, now) >= period - early

    def is_overdue(self, record: VerifyRecord, now: float) -> bool:
        """True if no verify has come to its end for two periods."""
        since = record.last.at if record.last is not None else record.since
        return bool(self.days and since) and _age(since, now) > 2 * self.days * DAY_SECONDS

    @property
    def _window_minutes(self) -> int:
        return 0 if self.window is None else (self.window[1] - self.window[0]) % DAY_MINUTES

    def _is_open(self, minute: int) -> bool:
        return self.window is None or (minute - self.window[0]) % DAY_MINUTES < self._window_minutes


def _age(at: float, now: float) -> float:
    return now if at > now + CLOCK_SKEW_SECONDS else now - at


def verify_overdue_alarm(
    pair: Pair, schedule: VerifySchedule, record: VerifyRecord, now: float, failure: str = ""
) -> Problem | None:
    """The alarm if a verify is overdue, or if none can ever start. `failure`: why the last start has failed."""
    connected = pair.is_connected and all(side.running for side in pair.sides)
    if not schedule.is_overdue(record, now) and not (schedule.days and connected and nodes_without_verify_alg(pair)):
        return None
    name = pair.wanted.name
    seen: str = failure or "the last verify broke off, or no supervisor has started one"
    advice: str | Advice = Advice("to compare them now", orchestrate_command("verify", name))
    if record.running_on:
        seen, advice = f"the verify on {record.running_on} has not ended", Advice(command=STATUS)
    elif (obstacle := why_verify_cannot_run(pair)) is not None:
        seen, advice = obstacle
    what = f"the copies of {name} are not compared as often as verify_days = {schedule.days:g} asks"
    return Problem(VERIFY_OVERDUE, name, what, seen, advice)
