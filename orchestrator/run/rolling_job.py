"""Carries out a rolling job: look, let the table choose a step, record its stage on the nodes, send it, and look again."""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial

from attrs import Factory, define, evolve, frozen

from orchestrator.errors import LeaseHeldError, OrchestrateError, failure
from orchestrator.node.lease import own_boot_id
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.job import JobSite, RunningJob, running_job
from orchestrator.run.job_records import JOB_SCRIPT
from orchestrator.run.lease_holder import hold_lease
from orchestrator.run.progress_listener import RunOutcome
from orchestrator.run.reboot import reboot_and_wait
from orchestrator.run.stop_node import NodeStopper
from states.machines.rolling import (
    REBOOT_NODE,
    START_NODE,
    STOP_NODE,
    STOPPING_STAGES,
    TABLE,
    WORKING_STAGES,
    Rolling,
    Turn,
    next_rolling_row,
    rolling_state,
)
from states.model.facts import ClusterFacts
from states.model.goal import Goal, GoalReached, Step
from states.model.job import Job, JobKind
from states.model.state_table import Row
from states.planning.version_hand_over import without_conflicting_layers
from states.rules.jobs import REBOOT_FLAG, advice_to_finish, why_node_is_not_stopped, without_job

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
    interrupted job that this one finishes, whose node comes first. `arguments`: of the command, for typing it again."""

    kind: JobKind
    goal: Goal
    works: Sequence[NodeWork]
    reboots: bool = False
    resumed: Job | None = None
    arguments: tuple[str, ...] = ()


@frozen
class JobResult:
    """`outcome`: of the last start, with the steps of all runs."""

    outcome: RunOutcome
    rebooted: tuple[str, ...]


async def run_rolling_job(site: JobSite, request: JobRequest, stopper: NodeStopper) -> JobResult:
    """Give each node its turn. Raises LeaseHeldError if another job is in the way, and what the steps raise."""
    resumed, turns = request.resumed, [work.node for work in request.works]
    done = [node for node in resumed.nodes_done if node not in turns] if resumed is not None else []
    arguments = request.arguments + (REBOOT_FLAG,) * request.reboots
    job = site.new_job(request.kind, turns[0], nodes=(*done, *turns), arguments=arguments)
    if resumed is not None:
        job = evolve(job, stage=resumed.stage, doing=resumed.doing, boot_id=resumed.boot_id)
    facts = await _look_between_runs(site, job)
    async with running_job(site, job, facts) as running:
        rolling = RollingJob(request, running, stopper, RunOutcome(GoalReached(), facts, 0))
        await rolling.take_turns()
    outcome = rolling.outcome._replace(facts=without_job(rolling.outcome.facts, job.record_name))
    return JobResult(outcome, tuple(rolling.rebooted))


async def _look_between_runs(site: JobSite, job: Job) -> ClusterFacts:
    """Wait for a repair to end, and refuse beside another command. One that begins right afterwards is no danger,
    because each stop takes the lease again."""
    async with hold_lease(site.remote, site.holder, site.watch, job) as (_, facts):
        return facts


@define
class RollingJob:
    """The turns of one job. `outcome`: of its last run, with the steps of all."""

    request: JobRequest
    running: RunningJob
    stopper: NodeStopper
    outcome: RunOutcome
    rebooted: list[str] = Factory(list)

    @property
    def remote(self) -> NodeScriptRunner:
        """The connections to the nodes."""
        return self.running.site.remote

    async def take_turns(self) -> None:
        """Raises what the steps raise, and says what that means for the node."""
        resumed, facts = self.request.resumed, self.outcome.facts
        self.running.leaves_work = True
        if resumed is not None and why_node_is_not_stopped(facts.node(resumed.node)):
            # it may have to be stopped, and then the other node has to serve alone
            self.outcome = await self.stopper.reach(without_conflicting_layers(self.request.goal, facts))
        for work in self.request.works:
            try:
                await self._take_turn(work)
            except LeaseHeldError:
                raise
            except OrchestrateError:
                await self._end_if_node_runs(work)
                raise
            finally:
                if self.running.leaves_work and self.running.job.stage in WORKING_STAGES:
                    self.stopper.watch.show_message(
                        f"{work.node} stays stopped, and no other node is touched. Its work may still go on, so do "
                        f"not switch {work.node} off. To start it as it is: orchestrate up"
                    )

    async def _end_if_node_runs(self, work: NodeWork) -> None:
        """A job that has failed needs its record only while it has left a node stopped."""
        job = self.running.job
        with suppress(OrchestrateError):  # the first failure is what matters, and `status` shows the rest
            if work.starts_after_failure and job.stage in WORKING_STAGES:
                unfinished = f"{job.kind.words} on {work.node} has not ended"
                self.stopper.watch.show_message(f"warning: {unfinished}; {advice_to_finish(job)}")
                await self._look()
                start = next(row for row in TABLE if row.step is START_NODE)
                await self.running.take(start, work.node, partial(self.stopper.reach, self.request.goal))
            node = (await self._look()).node(work.node)
            runs = node.reachable and why_node_is_not_stopped(node) and not node.maintenance
            self.running.leaves_work = not runs

    async def _look(self) -> ClusterFacts:
        self.running.facts = await look_at_all_nodes(self.remote)
        return self.running.facts

    async def _take_turn(self, work: NodeWork) -> None:
        facts = await self._look()
        turn, taken = self._first_state(work, facts), Counter[Row]()
        self.running.job = evolve(self.running.job, boot_id=self._first_boot_id(work, facts))
        while (row := next_rolling_row(turn, facts.node(work.node))) is not None:
            taken[row] += 1
            if taken[row] > MOST_STOPS:
                seen = why_node_is_not_stopped(facts.node(work.node))
                raise failure(f"Something starts {work.node} again whenever it is stopped", seen, "orchestrate status")
            step = Step.from_row(row, work.node, self.running.resource)
            turn = await self.running.take(row, work.node, partial(self._send, step, work, turn, facts))
            facts = await self._look()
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
        has_begun = resumed is not None and resumed.node == work.node and resumed.stage not in STOPPING_STAGES
        is_asked = self.request.reboots and self._first_boot_id(work, facts) == boot_id
        return Turn(tuple(work.steps), work.reboots or is_asked, needs_stop=work.needs_stop and not has_begun)

    async def _send(self, step: Step, work: NodeWork, turn: Turn, facts: ClusterFacts) -> Turn:
        """Carry out one step, and return what is left of the turn."""
        node, watch = work.node, self.stopper.watch
        if step.kind is STOP_NODE:
            watch.show_message(f"Stopping {node} for {self.request.kind.words}.")
            self.outcome = (await self.stopper.stop(node, facts)).after(self.outcome)
            return turn.after(step.kind)
        if step.kind is START_NODE:
            if work.needs_stop:
                watch.show_message(f"Starting {node} again.")
            self.outcome = (await self.stopper.reach(self._goal_after_turn(work, facts))).after(self.outcome)
            return turn.after(step.kind)
        self.outcome = self.outcome._replace(sent=self.outcome.sent + 1)
        if step.kind is REBOOT_NODE:
            watch.show_message(f"Rebooting {node}.")
            if facts.node(node).boot_id == own_boot_id():
                watch.show_message(f"This command runs on {node}, so it ends now. To finish it: type the same again")
            await reboot_and_wait(self.remote, node, self._guard(step))
            self.rebooted.append(node)
            return turn.after(step.kind)
        needs_reboot = await work.steps[turn.needs](
            WorkOnNode(self.remote, self._guard(step), self.running.show_percent)
        )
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
        return f"{JOB_SCRIPT}\n{shlex.join(('begin_job_work', self.running.job.holder, *minors))}"
