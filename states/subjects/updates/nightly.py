"""When a supervisor installs the updates that are held back from Debian's automatic ones, and the alarm if it cannot.

Times are seconds since the epoch.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Sequence

from attrs import asdict, frozen

from states.diagnosis.formatting import join_with_and
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.job import ROLLING_KINDS, JobKind
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import Advice, orchestrate_command
from states.model.state_enums import ReplicationState
from states.planning.next_step_advice import next_step
from states.rules.jobs import seen_jobs
from states.rules.supervisor_limits import refuse_node_in_maintenance

UPDATES_NOT_INSTALLED = ProblemKind("updates-not-installed", Severity.WARNING)
SUBJECT = "updates"
DAY_SECONDS, RETRY_SECONDS = 86400, 1800
MOST_DAYS = 3
MOST_DAYS_BY_HAND = 14
"""For nodes without automatic updates."""
NO_OBSTACLE = frozenset(
    {
        UPDATES_NOT_INSTALLED.code,
        *("no-backup", "no-backup-sheet", "backup-failed", "backup-old", "backup-lacks-files"),
        *("trial-restore-failed", "trial-restore-old", "verify-overdue", "next-kernel"),
        *("no-alerts", "alerts-not-delivered", "ups-battery-worn", "ups-not-ready"),
        *("file-system-full", "quota-nearly-full", "versions-short", "no-new-versions"),
    }
)
"""Warnings that say nothing about whether either node can serve alone. Any other warning puts the update off."""


@frozen
class Setback:
    """Why the last attempt has not installed the updates. `has_failed`: the job had begun, so it is not tried again in
    the same night. `alarm_from`: until then, another attempt may still succeed."""

    at: float
    why: str
    has_failed: bool
    alarm_from: float

    def after(self, earlier: Setback | None) -> Setback:
        """Return this setback so that it does not end the alarm of an earlier one."""
        return Setback(self.at, self.why, self.has_failed, min(self.alarm_from, (earlier or self).alarm_from))

    def as_json(self) -> str:
        """The text of its record."""
        return json.dumps(asdict(self))


def parse_setback(text: str) -> Setback | None:
    """A damaged record counts as none, so that the next attempt is due."""
    try:
        found = json.loads(text)
        return Setback(float(found["at"]), str(found["why"]), bool(found["has_failed"]), float(found["alarm_from"]))
    except (ValueError, KeyError, TypeError):
        return None


@frozen
class HeldUpdates:
    """What waits on one node. `since`: 0 if that is not known. `is_automatic`: the node installs its other updates by
    itself; asked only while some wait. `is_unfinished`: dpkg has not finished an installation; asked only after a
    setback."""

    node: str
    packages: tuple[str, ...] = ()
    since: float = 0.0
    is_automatic: bool = False
    setback: Setback | None = None
    is_unfinished: bool = False


def last_setback(found: Iterable[HeldUpdates]) -> Setback | None:
    """Return the newest one that any node has."""
    return max((one.setback for one in found if one.setback), key=lambda one: one.at, default=None)


def is_settled(found: Iterable[HeldUpdates]) -> bool:
    """Whether nothing is left to install."""
    return not any(one.packages or one.is_unfinished for one in found)


def are_automatic(found: Iterable[HeldUpdates]) -> bool:
    """Whether updates wait, and only on nodes that would have installed them but for us."""
    return {one.is_automatic for one in found if one.packages} == {True}


@frozen
class Night:
    """One stretch of `update_hours`."""

    began: float
    ends: float

    def is_attempt_due(self, setback: Setback | None, now: float) -> bool:
        """A record from the future was written by a wrong clock."""
        if setback is None or not self.began <= setback.at <= self.ends + DAY_SECONDS:
            return True
        return not setback.has_failed and now - setback.at >= RETRY_SECONDS


def present_night(window: tuple[int, int] | None, now: float, second_of_day: int) -> Night | None:
    """Return the stretch that `now` is in; None by day. `window`: two minutes of the day."""
    if window is None:
        return None
    first, last = (60 * minute for minute in window)
    gone, length = (second_of_day - first) % DAY_SECONDS, (last - first) % DAY_SECONDS
    return Night(now - gone, now - gone + length) if gone < length else None


def why_pair_is_not_ready(goal: Goal, facts: ClusterFacts, alarms: Iterable[Problem]) -> str:
    """Return why no node may be stopped while nobody watches, or "". Unlike a typed `update`, the nightly one starts
    nothing first, and ends no other work."""
    for node in facts.nodes:
        if not node.reachable:
            return f"{node.name} cannot be reached"
    if kept := refuse_node_in_maintenance(facts, tuple(node.name for node in facts.nodes)):
        return kept[0]
    for seen in seen_jobs(facts):
        if seen.job.kind in ROLLING_KINDS or (seen.runs and seen.job.kind is not JobKind.VERSION):
            return f"{seen.job.kind.words} has not ended"
    for name, side in (one for node in facts.nodes for one in node.sides):
        if side.replication in (ReplicationState.VERIFY_S, ReplicationState.VERIFY_T):
            return f"the copies of {name} are being compared"
    for alarm in alarms:
        if alarm.severity is Severity.CRITICAL or (
            alarm.severity is Severity.WARNING and alarm.code not in NO_OBSTACLE
        ):
            return f"the alarm {alarm.code} stands: {alarm.what}"
    return "" if (advice := next_step(goal, facts)) is None else f"the pair needs another step first: {advice}"


def updates_problem(
    found: Sequence[HeldUpdates], why_nobody_installs: str, now: float, *, has_all: bool = True
) -> Problem | None:
    """Return the alarm if updates of the pair's daemons do not get installed. `has_all`:
    `found` is of every node."""
    waiting, setback = [one for one in found if one.packages], last_setback(found)
    packages = join_with_and(sorted({name for one in waiting for name in one.packages}))
    what = f"updates of {packages} are not installed, and may close security holes"
    since = min((one.since for one in waiting if one.since), default=now)
    if setback is not None and setback.has_failed and not (has_all and is_settled(found)):
        what, seen = "the nightly update has failed", setback.why
    elif not any(one.is_automatic for one in waiting):
        if now - since <= MOST_DAYS_BY_HAND * DAY_SECONDS:
            return None
        seen = f"they have waited for {(now - since) // DAY_SECONDS:.0f} days, and the nodes have no automatic updates"
    elif not are_automatic(waiting):
        seen = f"{join_with_and([one.node for one in waiting if not one.is_automatic])} has no automatic updates"
    elif why_nobody_installs:
        seen = why_nobody_installs
    elif setback is not None and now >= setback.alarm_from:
        seen = f"the nightly update was put off: {setback.why}"
    elif now - since > MOST_DAYS * DAY_SECONDS:
        seen = f"they have waited for {(now - since) // DAY_SECONDS:.0f} days"
    else:
        return None
    return Problem(UPDATES_NOT_INSTALLED, SUBJECT, what, seen, Advice("to install them", orchestrate_command("update")))
