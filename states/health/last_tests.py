"""What jobs have left behind: when the take-over and the copies were last tested, and a restore that was
interrupted."""

from __future__ import annotations

from attrs import frozen

from states.model.drill_record import DrillRecord, DrillResult
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.job import RESTORING_KINDS
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import Advice, ManualTask, ManualTaskKind, orchestrate_command
from states.model.verify_record import last_verifies
from states.rules.jobs import unfinished_jobs

DRILL_FAILED = ProblemKind("drill-failed", Severity.WARNING)


@frozen
class LastTests:
    """The last drill, the last verify, and the last successes of routine jobs. `verified_at`: of the resource that has
    waited longest; None if one was never verified. `successes`: see `last_successes`."""

    drill: DrillRecord | None = None
    verified_at: float | None = None
    successes: tuple[tuple[str, int], ...] = ()


def last_drill(facts: ClusterFacts) -> DrillRecord | None:
    """The newest record of any node. The node that crashed lacks the end of a drill from which it did not return."""
    records = [
        node.records.drill for node in facts.nodes if node.records is not None and node.records.drill is not None
    ]
    return max(records, key=lambda one: (one.at, tuple(DrillResult).index(one.result)), default=None)


def last_tests(goal: Goal, facts: ClusterFacts) -> LastTests:
    """Read the last drill, verify and job successes from the records of the nodes that answer."""
    kept = last_verifies(facts)
    verifies = [kept[one.name] for one in goal.resources if one.name in kept]
    oldest = min((one.at for one in verifies), default=None) if len(verifies) == len(goal.resources) else None
    return LastTests(last_drill(facts), oldest, tuple(last_successes(facts).items()))


def failed_drill_problems(goal: Goal, facts: ClusterFacts) -> tuple[Problem, ...]:
    """Return the problem that the last drill has failed, if the pair is still meant to take over by itself."""
    drill = last_drill(facts)
    if drill is None or drill.result is not DrillResult.FAILED or not goal.arbiter.is_automatic:
        return ()
    task = ManualTask(ManualTaskKind.REPAIR_NODE, "find the cause with `orchestrate history`, and repair it")
    advice = Advice("to try again", orchestrate_command("drill"), first=task)
    return (
        Problem(DRILL_FAILED, "drill", "the last drill has failed, so a take-over may fail, too", drill.why, advice),
    )


def last_successes(facts: ClusterFacts) -> dict[str, int]:
    """Return when each job, such as "version", "backup" or "trial-restore", last succeeded, in seconds since the
    epoch."""
    return dict(sorted(one for node in facts.nodes if node.records for one in node.records.successes))


RESTORE_INTERRUPTED = ProblemKind("restore-interrupted", Severity.WARNING, has_private_advice=True)


def interrupted_restore_problems(facts: ClusterFacts) -> tuple[Problem, ...]:
    """Return the problem of the oldest restore that was interrupted, if there is one."""
    for seen in (one for one in unfinished_jobs(facts) if one.job.kind in RESTORING_KINDS and not one.runs):
        what = f"{seen.job.kind.words} was interrupted, so files may be missing or half written"
        return (Problem(RESTORE_INTERRUPTED, "restore", what, f"{seen.job.node} was {seen.job.doing}", seen.advice),)
    return ()
