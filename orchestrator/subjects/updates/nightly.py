"""The nightly update: the rolling job of `orchestrate update` inside the leading supervisor, for the held packages alone.

It reboots no node, so it outlasts the turn of the node on which it runs.
"""

from __future__ import annotations

from contextlib import nullcontext, suppress
from functools import partial

import anyio
from attrs import define, evolve

from orchestrator.errors import LeaseHeldError, OrchestrateError, RefusedError, StepFailedError
from orchestrator.node.job_record import describe_job
from orchestrator.node.lease import describe_this_run, own_holder_id
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import output_of
from orchestrator.probes.probe import FindAlarms, Question
from orchestrator.render.progress_screen import ProgressScreen
from orchestrator.run.job_records import write_job_record
from orchestrator.run.journal import Journal
from orchestrator.run.lease_holder import hold_lease
from orchestrator.run.rolling_job import JobRequest, NodeWork, WorkOnNode, run_rolling_job
from orchestrator.subjects.up_down.invocation import Invocation
from orchestrator.subjects.up_down.restart import node_stopper
from orchestrator.subjects.updates.apt import download_updates, install_updates, look_for_held_updates
from orchestrator.subjects.updates.hold_back import daemons_of, note_setback
from orchestrator.subjects.updates.job import require_fitting_updates
from states.health.serving_summary import summarize_serving
from states.machines.rolling import Rolling
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.job import NIGHTLY_SUFFIX, JobKind
from states.model.state_enums import Direction
from states.model.supervisor_status import SUPERVISOR_SUFFIX
from states.rules.jobs import last_job_number, seen_nightly_job
from states.rules.supervisor_limits import refuse_node_in_maintenance
from states.subjects.updates.nightly import Night, Setback, why_pair_is_not_ready
from states.subjects.updates.plan import NodeUpdates, nodes_to_update


@define
class NightlyUpdate:
    """`typed`: what a command would work with, on the supervisor's connections. `setback`: the last one."""

    typed: Invocation
    remote: NodeScriptRunner
    setback: Setback | None
    find_alarms: FindAlarms

    @classmethod
    def of(
        cls, question: Question, journal: Journal, setback: Setback | None, find_alarms: FindAlarms
    ) -> NightlyUpdate:
        """Its holder is that of a command, so that the supervisor's own repairs wait for its runs."""
        config, epoch = question.config, question.now - anyio.current_time()
        who = describe_this_run("update", question.now)
        remote = NodeScriptRunner(config, question.remote.transport, anyio.current_time, who=who)
        screen = ProgressScreen(quiet=True, log=question.log.bind(job="nightly update"))
        holder = own_holder_id() + NIGHTLY_SUFFIX
        typed = Invocation(
            config, journal, screen, lambda: nullcontext(remote), holder, lambda: epoch + anyio.current_time()
        )
        return cls(typed, remote, setback, find_alarms)

    @property
    def goal(self) -> Goal:
        """That of `up`. A supervisor on a third machine must not give the nodes its own program or settings."""
        return evolve(self.typed.config.build_goal(Direction.UP), leaves_installation=True)

    async def attempt(self, night: Night) -> None:
        """Install the held updates on one node after the other, or note on the nodes why not."""
        try:
            works = await self._prepare(night)
        except OrchestrateError as error:
            await self._note(_cause_of(error), has_failed=False, alarm_from=night.ends)
            return
        stopper = node_stopper(self.typed)

        async def require_stop_allowed(facts: ClusterFacts, node: str) -> None:
            if kept := refuse_node_in_maintenance(facts, self.typed.config.node_names):
                raise StepFailedError(f"{node} was not stopped, because {kept[0]}")
            await stopper.require_shares_without(facts, node)

        try:
            async with self.typed.job_site() as site:
                careful = evolve(stopper, require_shares_without=require_stop_allowed)
                await run_rolling_job(site, JobRequest(JobKind.UPDATE, self.goal, works), careful)
        except OrchestrateError as error:
            await self._note(_cause_of(error), has_failed=True, alarm_from=self.typed.clock())
            await self.give_up_if_interrupted()

    async def _prepare(self, night: Night) -> list[NodeWork]:
        """Find and download the updates. Raises OrchestrateError if no node may be stopped for them now."""
        config = self.typed.config
        await self._require_ready_pair()
        held = daemons_of(config)[0]
        found = [await look_for_held_updates(self.remote, node, held) for node in config.storage_nodes]
        require_fitting_updates(config, found)
        if not (due := [one for one in found if one.new]):
            raise StepFailedError("apt no longer offers any of the held packages")
        for updates in due:
            await download_updates(self.remote, updates.node, lambda _: None, updates.only)
        facts = await self._require_ready_pair()
        if self.typed.clock() >= night.ends:
            raise StepFailedError("the download has not ended within `update_hours`")
        in_order = nodes_to_update(due, summarize_serving(self.goal, facts).nodes, reboot=False)
        return [NodeWork(one.node, {Rolling.OLD_PACKAGES: partial(_install, one)}) for one in in_order]

    async def _require_ready_pair(self) -> ClusterFacts:
        facts = await self.typed.look()
        alarms, unanswered = await self.find_alarms(Question(self.remote, facts, self.typed.clock()))
        if why := why_pair_is_not_ready(self.goal, facts, alarms):
            raise StepFailedError(why)
        if unanswered:
            raise StepFailedError(f"a node gave no answer about: {', '.join(unanswered)}")
        return facts

    async def give_up_if_interrupted(self) -> None:
        """End a nightly job that no longer runs, and leave its node to the supervisor's repairs. So the data get their
        second copy back, and the node its alarms. A node that is away, or on which apt still works, is waited for."""
        holder, remote = f"{self.typed.holder}{SUPERVISOR_SUFFIX}", self.remote
        with suppress(LeaseHeldError):  # a command is at work, and may finish the job. Else the next question does this
            async with hold_lease(remote, holder, self.typed.screen) as (_, facts):
                seen = seen_nightly_job(facts)
                if seen is None or seen.runs or not facts.node(seen.job.node).reachable:
                    return
                if self.setback is None or not self.setback.has_failed or self.setback.at < seen.job.since:
                    await self._note(describe_job(seen), has_failed=True, alarm_from=self.typed.clock())
                if output_of(await remote.set_maintenance_mark(seen.job.node, "-", "taken-down")) is not None:
                    nodes = (node.name for node in facts.nodes if node.reachable)
                    number = last_job_number(facts, seen.job.record_name) + 1
                    await write_job_record(remote.transport, nodes, seen.job, number, has_ended=True)

    async def _note(self, why: str, *, has_failed: bool, alarm_from: float) -> None:
        self.setback = Setback(self.typed.clock(), " ".join(why.split()), has_failed, alarm_from).after(self.setback)
        self.typed.screen.show_message(f"The updates are not installed: {self.setback.why}")
        await note_setback(self.remote.transport, self.typed.config.storage_nodes, self.setback)


async def _install(updates: NodeUpdates, on: WorkOnNode) -> bool:
    await install_updates(on.remote, updates, on.show_percent, on.guard)
    return False  # a reboot that is due stays with the owner, as after Debian's automatic updates


def _cause_of(error: OrchestrateError) -> str:
    """Without the advice, which would be out of date by the morning."""
    if isinstance(error, RefusedError):
        return f"cannot {error.refused.what}: {error.refused.evidence}"
    return str(error).partition("\n  next: ")[0]
