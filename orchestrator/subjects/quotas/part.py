"""Keeps the limits of cluster.toml in force, and counts the files for new quotas."""

from __future__ import annotations

from functools import partial

from orchestrator.errors import StepFailedError
from orchestrator.probes.kept_part import KeptPart, PartWork
from orchestrator.probes.probe import Answer, Question
from orchestrator.run.job import running_job
from orchestrator.subjects.quotas.limits import ask_quotas, has_had_quotas, nodes_by_mount
from states.machines.kept_part import Difference, PartState
from states.model.job import JobKind
from states.model.problem import Problem
from states.subjects.quotas.changes import describe_quota_changes
from states.subjects.quotas.problems import quota_problems, unread_quotas_problem


async def _look(question: Question) -> Answer:
    config, transport = question.config, question.remote.transport
    problems, differences = list[Problem](), list[Difference]()
    for mount, node in nodes_by_mount(config, question.facts).items() if config.share else ():
        if not config.has_quotas(mount) and not await has_had_quotas(config, transport, node, mount):
            continue
        try:
            found = await ask_quotas(config, transport, node, mount, "compare")
        except StepFailedError as error:
            problems.append(unread_quotas_problem(mount, str(error)))
            continue
        problems += quota_problems(found) if config.has_quotas(mount) else ()
        if found.needs_count or found.due_limits or found.has_stale_record:
            state = PartState.MISSING if found.needs_count else PartState.DIFFERENT
            differences.append(Difference(node, state, tuple(describe_quota_changes(found)), mount))
    return Answer(problems, differences=differences)


async def _apply(work: PartWork) -> None:
    """A count reads all files, so it is a job."""
    mount, site = work.difference.mount, work.site
    show = partial(work.show_count, f"counting the file system {mount} for its quotas")
    count = partial(ask_quotas, work.config, site.remote.transport, work.node, mount, "count", show)
    if work.difference.state is not PartState.MISSING:
        await count()
        return
    job = site.new_job(JobKind.QUOTAS, work.node, doing=f"counting the files of {mount}")
    async with running_job(site, job, work.facts, in_history=False) as running:
        await running.record()
        await count()


QUOTAS = KeptPart("quotas", _look, _apply, needs_shares=True)
