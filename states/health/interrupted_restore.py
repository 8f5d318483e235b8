"""The problem that a restore was interrupted."""

from __future__ import annotations

from states.model.facts import ClusterFacts
from states.model.job import RESTORING_KINDS
from states.model.problem import Problem, ProblemKind, Severity
from states.rules.jobs import unfinished_jobs

RESTORE_INTERRUPTED = ProblemKind("restore-interrupted", Severity.WARNING, has_private_advice=True)


def interrupted_restore_problems(facts: ClusterFacts) -> tuple[Problem, ...]:
    """Return the problem of the oldest restore that was interrupted, if there is one."""
    for seen in (one for one in unfinished_jobs(facts) if one.job.kind in RESTORING_KINDS and not one.runs):
        what = f"{seen.job.kind.words} was interrupted, so files may be missing or half written"
        return (Problem(RESTORE_INTERRUPTED, "restore", what, f"{seen.job.node} was {seen.job.doing}", seen.advice),)
    return ()
