"""Carries out a rolling job: look, let the table choose a step, record its stage on the nodes, send it, and look again."""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial

import anyio
from attrs import Factory, define, evolve, field, frozen

from orchestrator.errors import LeaseHeldError, OrchestrateError, StepFailedError
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import ask_each
from orchestrator.run.job_record_writer import ALIVE_SECONDS, JOB_SCRIPT, mark_job_alive, write_job_record
from orchestrator.run.journal import Journal
from orchestrator.run.lease_holder import RELEASE_TIMEOUT_SECONDS, hold_lease
from orchestrator.run.reboot import reboot_and_wait
from orchestrator.run.run_outcome import RunOutcome
from orchestrator.run.step_executor import StepExecutor
from orchestrator.run.stop_node import NodeStopper
from states.machines.rolling import (
    REBOOT_NODE,
    STAGE_OF_KIND,
    START_NODE,
    STOP_NODE,
    Rolling,
    Turn,
    next_rolling_row,
    rolling_state,
)
from states.model.facts import ClusterFacts
from states.model.goal import Goal, GoalReached, Step
from states.model.job import JOB_NAMES, Job, JobKind, JobStage
from states.model.state_table import Row
from states.planning.version_hand_over import without_conflicting_layers
from states.rules.jobs import advice_to_finish, seen_job, why_node_is_not_stopped, without_job

MOST_STOPS = 2
"""Of one node in its turn. A further stop would only fight with whatever starts that node."""


@frozen
class WorkOnNode:
    """What a step of the work gets. `guard`: shell text that its script has to run before it changes anything."""

    remote: NodeScriptRunner
    guard: str
    show_percent: Callable[[float], None]


Work = Callable[[WorkOnNode], Awaitable[bool]]
"""Carries out one step, and returns whether the node needs a reboot afterwards. Raises OrchestrateError."""


@frozen
class NodeWork:
    """What a job does with one node between its stop and its start. `steps`: by the state that each one leaves, in their
    order. `starts_after_failure`: the node can serve even if that work has failed."""

    node: str
    steps: Mapping[Rolling, Work] = Factory(dict)
    reboots: bool = False
    needs_stop: bool = True
    starts_after_failure: bool = False


@frozen
class JobRequest:
    """`goal`: what each start reaches. `reboots`: the owner has asked for a reboot of each node. `resumed`: the
    interrupted job that this one finishes, whose node comes first."""

    kind: JobKind
    goal: Goal
    works: Sequence[NodeWork]
    reboots: bool = False
    resumed: Job | None = None


@frozen
class Requester:
    """Who carries a job out, as `Job` names it. `boot_id`: of this machine."""

    holder: str
    run_id: str
    by: str
    since: int
    boot_id: str


@frozen
class JobResult:
    """`outcome`: of the last start, with the steps of all runs."""

    outcome: RunOutcome
    rebooted: tuple[str, ...]


@define
class RollingJob:
    """One job, from its first record to its last. `look`: looks at all nodes."""

    request: JobRequest
    requester: Requester
    remote: NodeScriptRunner
    journal: Journal
    stopper: NodeStopper
    look: Callable[[], Awaitable[ClusterFacts]]
    _rebooted: list[str] = field(factory=list, init=False)
    _job: Job = field(init=False)
    _facts: ClusterFacts = field(init=False)
    _outcome: RunOutcome = field(init=False)
    _executor: StepExecutor = field(init=False)
    _percent: int | None = field(default=None, init=False)

    async def run(self) -> JobResult:
        """Give each node its turn. Raises LeaseHeldError if another job runs, and what the steps raise."""
        await self._begin()
        failure: OrchestrateError | None = None
        try:
            async with anyio.create_task_group() as group:
                for node in self.remote.config.node_names:
                    group.start_soon(self._give_signs_of_life, node)
                try:
                    await self._take_turns()
                except OrchestrateError as error:  # the group would wrap it
                    failure = error
                group.cancel_scope.cancel()
        finally:
            await self._leave()
        ended = {"said": str(failure), "code": failure.code} if failure else {"said": "reached", "code": 0}
        self.journal.write({"run": self.requester.run_id, "kind": "end", **ended})
        if failure is not None:
            raise failure
        return JobResult(self._outcome._replace(facts=without_job(self._outcome.facts)), tuple(self._rebooted))

    async def _begin(self) -> None:
        """The lease keeps two jobs from beginning at once."""
        request, who = self.request, self.requester
        done = request.resumed.nodes_done if request.resumed is not None else ()
        turns = [work.node for work in request.works]
        nodes = (*(node for node in done if node not in turns), *turns)
        self._executor = StepExecutor(self.remote, self.journal, request.goal, who.holder, who.run_id)
        job = Job(request.kind, who.holder, who.by, who.since, nodes, turns[0], JobStage.STOPPING, "", request.reboots)
        if request.resumed is not None:
            job = evolve(job, stage=request.resumed.stage, boot_id=request.resumed.boot_id)
        async with hold_lease(self.remote, who.holder, self.stopper.watch) as (_, facts):
            self.journal.write({"run": who.run_id, "kind": "run", "goal": request.kind.value, "holder": who.holder})
            await self._record(facts, job)
        self._outcome = RunOutcome(GoalReached(), facts, 0)

    async def _record(self, facts: ClusterFacts, job: Job) -> None:
        await write_job_record(self.remote.transport, facts, job)
        self._job, self._percent = job, None

    async def _give_signs_of_life(self, node: str) -> None:
        while True:
            await anyio.sleep(ALIVE_SECONDS / 4)
            await mark_job_alive(self.remote.transport, node, self._job.holder, ALIVE_SECONDS, self._percent)

    async def _leave(self) -> None:
        """Let an unfinished job count as interrupted at once, and say what that means for its node."""
        job = self._job
        if job.stage is JobStage.ENDED:
            return
        if job.stage in (JobStage.INSTALLING, JobStage.CONVERTING):
            self.stopper.watch.show_message(
                f"{job.node} stays stopped, and no other node is touched. Its work may still go on, so do not "
                f"switch {job.node} off. To start it as it is: orchestrate up"
            )
        with anyio.CancelScope(shield=True), anyio.move_on_after(RELEASE_TIMEOUT_SECONDS):
            end_signs = partial(mark_job_alive, self.remote.transport, holder=job.holder, seconds=0, percent=None)
            await ask_each(self.remote.config.node_names, end_signs)

    async def _take_turns(self) -> None:
        resumed, facts = self.request.resumed, self._outcome.facts
        if resumed is not None and why_node_is_not_stopped(facts.node(resumed.node)):
            # it may have to be stopped, and then the other node has to serve alone
            self._outcome = await self.stopper.reach(without_conflicting_layers(self.request.goal, facts))
        for work in self.request.works:
            try:
                await self._take_turn(work)
            except LeaseHeldError:
                raise
            except OrchestrateError:
                await self._end_if_node_runs(work)
                raise
        await self._record(self._facts, evolve(self._job, stage=JobStage.ENDED))

    async def _end_if_node_runs(self, work: NodeWork) -> None:
        """A job that has failed needs its record only while it has left a node stopped."""
        with suppress(OrchestrateError):  # the first failure is what matters, and `status` shows the rest
            if work.starts_after_failure and self._job.stage is JobStage.CONVERTING:
                unfinished = f"{JOB_NAMES[self._job.kind]} on {work.node} has not ended"
                self.stopper.watch.show_message(f"warning: {unfinished}; {advice_to_finish(self._job)}")
                await self._record(await self._look_as_holder(), evolve(self._job, stage=JobStage.STARTING))
                await self.stopper.reach(self.request.goal)
            facts = await self._look_as_holder()
            node = facts.node(work.node)
            if node.reachable and why_node_is_not_stopped(node) and not node.maintenance:
                await self._record(facts, evolve(self._job, stage=JobStage.ENDED))

    async def _look_as_holder(self) -> ClusterFacts:
        """Raises LeaseHeldError if the job counted as interrupted, and another command has ended or resumed it."""
        facts = self._facts = await self.look()
        seen = seen_job(facts)
        if any(node.reachable for node in facts.nodes) and (seen is None or seen.job.holder != self._job.holder):
            self._job = evolve(self._job, stage=JobStage.ENDED)
            raise LeaseHeldError(
                f"Another command has ended {JOB_NAMES[self._job.kind]}, because the nodes had not heard from this one "
                f"for {ALIVE_SECONDS} s.\n  next: orchestrate status"
            )
        return facts

    async def _take_turn(self, work: NodeWork) -> None:
        facts = await self._look_as_holder()
        turn, taken = self._first_state(work, facts), Counter[Row]()
        boot_id = self._first_boot_id(work, facts)
        while (row := next_rolling_row(turn, facts.node(work.node))) is not None:
            step = Step.from_row(row, work.node, self.request.goal.resources[0].name)
            taken[row] += 1
            if taken[row] > MOST_STOPS:
                raise StepFailedError(
                    f"Something starts {work.node} again whenever it is stopped.\n"
                    f"  seen: {why_node_is_not_stopped(facts.node(work.node))}\n  next: orchestrate status"
                )
            await self._record(
                facts, evolve(self._job, node=work.node, stage=STAGE_OF_KIND[step.kind], boot_id=boot_id)
            )
            turn = await self._executor.carry_out(step, facts, partial(self._send, step, work, turn, facts))
            facts = await self._look_as_holder()
        if (state := rolling_state(turn, facts.node(work.node))) is not Rolling.DONE:
            raise ValueError(f"no row leads from {state.value} to the end of a turn")

    def _first_boot_id(self, work: NodeWork, facts: ClusterFacts) -> str:
        resumed = self.request.resumed
        if resumed is not None and resumed.node == work.node and resumed.boot_id:
            return resumed.boot_id
        return facts.node(work.node).boot_id

    def _first_state(self, work: NodeWork, facts: ClusterFacts) -> Turn:
        """A resumed turn repeats neither a reboot nor a finished stop."""
        resumed, boot_id = self.request.resumed, facts.node(work.node).boot_id
        has_begun = resumed is not None and resumed.node == work.node and resumed.stage is not JobStage.STOPPING
        is_asked = self.request.reboots and self._first_boot_id(work, facts) == boot_id
        return Turn(tuple(work.steps), work.reboots or is_asked, needs_stop=work.needs_stop and not has_begun)

    async def _send(self, step: Step, work: NodeWork, turn: Turn, facts: ClusterFacts) -> Turn:
        """Carry out one step, and return what is left of the turn."""
        node, watch = work.node, self.stopper.watch
        if step.kind is STOP_NODE:
            watch.show_message(f"Stopping {node} for {JOB_NAMES[self._job.kind]}.")
            self._outcome = (await self.stopper.stop(node, facts)).after(self._outcome)
            return turn.after(step.kind)
        if step.kind is START_NODE:
            if work.needs_stop:
                watch.show_message(f"Starting {node} again.")
            self._outcome = (await self.stopper.reach(self._goal_after_turn(work, facts))).after(self._outcome)
            return turn.after(step.kind)
        self._outcome = self._outcome._replace(sent=self._outcome.sent + 1)
        if step.kind is REBOOT_NODE:
            watch.show_message(f"Rebooting {node}.")
            if facts.node(node).boot_id == self.requester.boot_id:
                watch.show_message(f"This command runs on {node}, so it ends now. To finish it: type the same again")
            await reboot_and_wait(self.remote, node, self._guard(step))
            self._rebooted.append(node)
            return turn.after(step.kind)
        needs_reboot = await work.steps[turn.needs](WorkOnNode(self.remote, self._guard(step), self._show_percent))
        return turn.after(step.kind, needs_reboot=needs_reboot)

    def _goal_after_turn(self, work: NodeWork, facts: ClusterFacts) -> Goal:
        """A new Samba starts only when the next node hands the clients over."""
        is_last = work is self.request.works[-1]
        return self.request.goal if is_last else without_conflicting_layers(self.request.goal, facts)

    def _guard(self, step: Step) -> str:
        """The node checks once more what the step's rules have asked."""
        config = self.remote.config
        is_checked = step.kind.rules and step.node in config.storage_nodes
        minors = [str(config.minor_of(name, step.node)) for name in config.resource] if is_checked else []
        return f"{JOB_SCRIPT}\n{shlex.join(('begin_job_work', self._job.holder, *minors))}"

    def _show_percent(self, percent: float) -> None:
        self._percent = round(percent)
