"""Carries out any long job: keeps its record on the nodes, follows its table, and tells the journal and the history."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager, suppress
from enum import Enum
from functools import partial
from typing import Any, NamedTuple, TypeVar

import anyio
from attrs import define, evolve, field, frozen

from orchestrator.errors import LeaseHeldError, OrchestrateError, StepFailedError
from orchestrator.node.lease import new_run_id, own_user_and_host
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import ask_each
from orchestrator.run.history import NodeHistoryError, append_history_on_node
from orchestrator.run.job_records import ALIVE_SECONDS, mark_job, require_no_job, with_fresh_jobs, write_job_record
from orchestrator.run.journal import Journal
from orchestrator.run.lease_holder import RELEASE_TIMEOUT_SECONDS
from orchestrator.run.progress_listener import ProgressListener
from orchestrator.run.step_executor import StepExecutor
from orchestrator.tasks import background_tasks
from states.history.records import Deed, DeedKind, JobEnd
from states.model.facts import ClusterFacts
from states.model.goal import Goal, Step
from states.model.job import Job, JobKind
from states.model.state_enums import Direction
from states.model.state_table import Row, choose_row
from states.rules.jobs import does_work_of, last_job_number, restores_left_by, with_earlier_restores

Result = TypeVar("Result")


@frozen
class JobSite:
    """Where and by whom a job is carried out. `holder`: this process, as a lease names it. `clock`: seconds since the
    epoch."""

    remote: NodeScriptRunner
    journal: Journal
    watch: ProgressListener
    holder: str
    clock: Callable[[], float]

    def new_job(self, kind: JobKind, node: str, **details: Any) -> Job:
        """Return the first record of a job that begins now."""
        return Job(kind, self.holder, own_user_and_host(), int(self.clock()), node, **details)

    def begin_run(self, what: str, goal: Goal | None = None) -> StepExecutor:
        """Write the beginning to the journal, and return what sends the steps. `goal`: for the rules, if it is not that
        of a plain `up`."""
        run_id, goal = new_run_id(self.holder, self.clock()), goal or self.remote.config.build_goal(Direction.UP)
        self.journal.write({"run": run_id, "kind": "run", "goal": what, "holder": self.holder, "job": True})
        return StepExecutor(self.remote, self.journal, goal, self.holder, run_id)

    async def carry_out(
        self, row: Row, node: str, facts: ClusterFacts, work: Callable[[], Awaitable[Result]]
    ) -> Result:
        """Carry out a single step, which needs no record. See `StepExecutor.carry_out`."""
        step = Step.from_row(row, node, next(iter(self.remote.config.resource)))
        return await self.begin_run(row.event).carry_out(step, facts, work)


class RowWork(NamedTuple):
    """What carries out one row of a job's table, and on which node."""

    node: str
    run: Callable[[], Awaitable[object]]


@define
class RunningJob:
    """A job between its first record and its last. `facts`: the newest that it has; the rules judge them, and the nodes
    that have answered get the records. `resource`: the one that its steps are about. `leaves_work`: if the job stopped
    now, somebody would have to finish it, so its record would stay. `has_left_files_out`: a restore has reached its
    end without some files, so it finishes no earlier one."""

    site: JobSite
    job: Job
    facts: ClusterFacts
    resource: str
    leaves_work: bool = False
    has_left_files_out: bool = False
    _number: int = field(default=0, init=False)
    _percent: int | None = field(default=None, init=False)
    _executor: StepExecutor = field(init=False)

    @property
    def _nodes(self) -> list[str]:
        return [node.name for node in self.facts.nodes if node.reachable]

    async def begin(self) -> None:
        """Write the first record. Raises LeaseHeldError if another job is in the way, and StepFailedError."""
        transport = self.site.remote.transport
        self.facts = await with_fresh_jobs(transport, self.facts)
        job = self.job = with_earlier_restores(self.job, self.facts)
        require_no_job(self.facts, job.holder, job)
        self._executor = self.site.begin_run(job.kind.value)
        self._number = last_job_number(self.facts, job.record_name) + 1
        try:  # the first node decides between two commands. The others get the first stage
            with suppress(StepFailedError):
                await write_job_record(transport, self._nodes[:1], job, self._number)
        except LeaseHeldError:  # to name the job that was faster
            require_no_job(await with_fresh_jobs(transport, self.facts), job.holder, job)
            raise

    async def record(self, **changes: Any) -> None:
        """Change the record on the nodes. Raises LeaseHeldError if another command has taken it, and StepFailedError."""
        self.job, self._number, self._percent = evolve(self.job, **changes), self._number + 1, None
        await write_job_record(self.site.remote.transport, self._nodes, self.job, self._number)

    async def take(self, row: Row, node: str, work: Callable[[], Awaitable[Result]]) -> Result:
        """Record the row as the job's stage, and carry it out. Its step passes the rules, and gets an intent in the
        journal. A row without a step only waits."""
        await self.record(node=node, stage=row.event, doing=row.doing)
        if row.step is None:
            return await work()
        return await self._executor.carry_out(Step.from_row(row, node, self.resource), self.facts, work)

    async def follow(self, table: tuple[Row, ...], state: Enum, view: object, works: Mapping[str, RowWork]) -> None:
        """Start the table's machine in the state that was found, and take its rows until none is left. `view`: what
        their conditions ask. `works`: by the event of each row."""
        while (row := choose_row(table, state, view)) is not None:
            await self.take(row, *works[row.event])
            state = row.target

    def show_percent(self, percent: float) -> None:
        """Let the next sign of life tell how far the stage has come."""
        self._percent = min(round(percent), 100)

    async def works_as(self, pid: int) -> None:
        """Let the job count as running for as long as this process runs on its node."""
        await mark_job(self.site.remote.transport, self.job.node, "mark_job_work", self.job, pid)

    async def give_signs_of_life(self, node: str) -> None:
        """Tell a node again and again that the job runs."""
        while True:
            await anyio.sleep(ALIVE_SECONDS / 4)
            await self._mark_alive(node, ALIVE_SECONDS)

    async def _mark_alive(self, node: str, seconds: int) -> None:
        words = self.job.holder, seconds, "-" if self._percent is None else self._percent
        await mark_job(self.site.remote.transport, node, "mark_job_alive", self.job, *words)

    async def end(self, how: JobEnd, error: OrchestrateError | None) -> None:
        """End the record, or let it count as interrupted at once. Earlier restores that are still unfinished get it back.
        What cannot be written here stays as it is."""
        said = {"said": str(error), "code": error.code} if error else {"said": how.value, "code": 0}
        self.site.journal.write({"run": self._executor.run_id, "kind": "end", **said}, note=True)
        if self.job.is_left_to_node or (self.leaves_work and how is not JobEnd.DONE):
            await ask_each(self._nodes, partial(self._mark_alive, seconds=0))
            return
        is_done = how is JobEnd.DONE and not self.has_left_files_out
        left = restores_left_by(self.job) if is_done else self.job.earlier
        job = evolve(left[-1], earlier=left[:-1]) if left else self.job
        with suppress(OrchestrateError):  # `status` shows a record that has stayed
            await write_job_record(
                self.site.remote.transport, self._nodes, job, self._number + 1, has_ended=not left, runs=False
            )

    async def tell_history(self, how: JobEnd) -> None:
        """Add the job to the history on each node. The history is merged from all of them, so one may miss it."""
        job, remote = self.job, self.site.remote
        until = 0.0 if how is JobEnd.UNKNOWN else round(self.site.clock(), 3)
        deed = Deed(float(job.since), DeedKind.JOB, job.by, job.node, job.kind.value, until=until, end=how)

        async def tell(node: str) -> None:
            with suppress(NodeHistoryError):
                await append_history_on_node(remote.transport, node, remote.config.cluster.name, [deed])

        await ask_each(self._nodes, tell)


@asynccontextmanager
async def running_job(
    site: JobSite, job: Job, facts: ClusterFacts, resource: str = "", *, in_history: bool = True
) -> AsyncIterator[RunningJob]:
    """Begin a job, keep its record alive during the block, and end it. Raises LeaseHeldError if another job is in the
    way, StepFailedError and JournalError."""
    running = RunningJob(site, job, facts, resource or next(iter(site.remote.config.resource)))
    await running.begin()
    how, error = JobEnd.INTERRUPTED, None
    try:
        async with background_tasks() as group:
            for node in site.remote.config.node_names:
                group.start_soon(running.give_signs_of_life, node)
            # a job with another record may have begun at the same moment
            require_no_job(await with_fresh_jobs(site.remote.transport, facts), job.holder, job)
            if in_history:
                await running.tell_history(JobEnd.UNKNOWN)
            yield running
        how = JobEnd.LEFT_TO_NODE if running.job.is_left_to_node else JobEnd.DONE
    except OrchestrateError as raised:
        how, error = JobEnd.FAILED, raised
        raise
    finally:
        patience = RELEASE_TIMEOUT_SECONDS if how is JobEnd.INTERRUPTED else ALIVE_SECONDS
        with anyio.move_on_after(patience, shield=True):
            await running.end(how, error)
            if in_history:
                await running.tell_history(how)


async def end_finished_restores(site: JobSite, kind: JobKind, arguments: tuple[str, ...], facts: ClusterFacts) -> None:
    """End the interrupted restores of a place at which a comparison has found nothing left to do. Raises as
    `running_job`."""
    job = site.new_job(kind, next(node.name for node in facts.nodes if node.reachable), arguments=arguments)
    if any(does_work_of(job, one) for one in with_earlier_restores(job, facts).earlier):
        async with running_job(site, job, facts, in_history=False):
            site.watch.show_message("The restore that was interrupted is complete.")
