"""The job of a drill: follows its table, keeps its result, and says how the pair is if it does not end."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial

from attrs import define, evolve, field

from orchestrator.errors import OrchestrateError, UserDeclinedError
from orchestrator.node.lease import own_user_and_host
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.run.history import NodeHistoryError, append_history_on_node
from orchestrator.run.job import RowWork, RunningJob, running_job
from orchestrator.subjects.drill.run import Drill
from orchestrator.subjects.up_down.clients_get_in import require_shares_to_open_without
from orchestrator.subjects.up_down.invocation import Invocation
from orchestrator.subjects.up_down.move import move_service
from orchestrator.subjects.up_down.reach import reach_goal
from states.history.records import Deed, DeedKind
from states.model.drill_record import DrillRecord, DrillResult
from states.model.facts import ClusterFacts, NodeFacts
from states.model.job import JobKind
from states.model.remedy import Advice
from states.model.state_enums import Direction, Node
from states.subjects.drill.plan import DrillPlan, describe_pair, steps_after_unfinished_drill
from states.subjects.drill.table import TABLE, Victim


class DrillBrokenOffError(OrchestrateError):
    """A drill did not come to its end. The message says how the pair is now, and `steps` lead back from there."""

    def __init__(self, what: str, seen: str, steps: list[Advice], code: int) -> None:
        lines = [f"next: {one}" for one in steps] or ["next: nothing, because the pair is as it was"]
        super().__init__("\n  ".join((what, f"seen: {seen}", *lines)))
        self.code, self.advice = code, next(iter(steps), None)


@define
class DrillJob:
    """A drill from its first change to its end. `silent`: for its runs, whose steps are not shown. `record`: how far
    it has come."""

    typed: Invocation
    silent: Invocation
    plan: DrillPlan
    record: DrillRecord
    has_begun: bool = False
    _running: RunningJob = field(init=False)

    async def run(self, facts: ClusterFacts, state: Victim) -> None:
        """Crash the victim, wait until it is back and in sync, and move the services back. `state`: CRASHED finishes a
        drill that was killed. Raises OrchestrateError."""
        plan = self.plan
        stages: dict[str, Callable[[Drill], Awaitable[object]]] = {
            "crash_node": self._crash,
            "boot_node": self._wait_for_boot,
            "start_layers": lambda _: reach_goal(self.silent, self.typed.config.build_goal(Direction.UP)),
            "move_back": self._move_back,
            **dict.fromkeys(("supervised_start", "catch_up", "settle", "serve_again"), _wait_until_whole),
        }
        works = {event: RowWork(plan.victim, partial(self._stage, stage)) for event, stage in stages.items()}
        async with self.typed.job_site() as site:
            details = {"boot_id": plan.boot_id, "services": plan.services, "arguments": ("--node", plan.victim)}
            async with running_job(site, site.new_job(JobKind.DRILL, plan.victim, **details), facts) as self._running:
                self.has_begun = True
                await self._running.follow(TABLE, state, plan, works)
        has_passed = self.record.pause_seconds is not None
        self.record = evolve(self.record, result=DrillResult.PASSED if has_passed else DrillResult.INTERRUPTED)
        await self._stage(partial(self._keep_record, nodes=(plan.standby, plan.victim)))

    async def break_off(self, cause: OrchestrateError | None) -> OrchestrateError:
        """Record the end, and return the error that says how the pair is now. `cause`: None after Ctrl-C."""
        why = "" if cause is None else str(cause).splitlines()[0].rstrip(".")
        self.record = evolve(self.record, result=DrillResult.FAILED if why else DrillResult.INTERRUPTED, why=why)
        self.typed.screen.show_message("Looking at the pair once more.")
        facts = await self.typed.look()
        await self._stage(partial(self._clean_up, facts=facts))
        goal, early = self.typed.config.build_goal(Direction.UP), cause is None and self.record.pause_seconds is None
        return DrillBrokenOffError(
            f"the drill failed: {why}" if why else "the drill was interrupted",
            describe_pair(goal, facts),
            steps_after_unfinished_drill(goal, facts, self.plan, early=early),
            UserDeclinedError.code if cause is None else cause.code,
        )

    async def _stage(self, work: Callable[[Drill], Awaitable[object]]) -> None:
        """Run one stage on new connections, because a connection to the crashed node may take long to fail."""
        async with self.typed.connect() as remote:
            await work(Drill(remote, self.plan, self.typed.screen))

    async def _crash(self, drill: Drill) -> None:
        for node in (self.plan.standby, self.plan.victim):
            await drill.keep_record(node, self.record)
        await drill.prepare_victim()
        await self._tell_history(drill, Deed(round(self.typed.clock(), 3), DeedKind.COMMAND, about="drill"))
        self.typed.screen.show_message(f"Crashing {self.plan.victim}.")
        self._running.facts = self._running.facts.with_node(NodeFacts(self.plan.victim, Node.UNREACHABLE))
        pause = round(await drill.crash_and_time_take_over(), 1)
        self.record = evolve(
            self.record, result=DrillResult.TAKEN_OVER, pause_seconds=pause, address_pauses=drill.address_pauses
        )
        self.typed.screen.show_message(f"{self.plan.standby} serves after {pause:.1f} s.")
        await self._keep_record(drill, (self.plan.standby,))

    async def _wait_for_boot(self, drill: Drill) -> None:
        await drill.wait_for_victim()
        self.typed.screen.show_message(f"{self.plan.victim} is back. Waiting until it has all data.")
        self._running.facts = await look_at_all_nodes(drill.remote)

    async def _move_back(self, drill: Drill) -> None:
        typed, victim = self.typed, self.plan.victim
        for service in self.plan.services:
            typed.screen.show_message(f"Moving {service} back to {victim}.")
            facts = await look_at_all_nodes(drill.remote)
            if service == typed.config.samba_service:
                await require_shares_to_open_without(typed, facts, self.plan.standby, f"move {service} to {victim}")
            await move_service(self.silent, facts, service, victim, lambda: True, typed.screen.show_message)

    async def _tell_history(self, drill: Drill, deed: Deed) -> None:
        """Add a deed to the history on the standby, so that `history` can tell the drill from a real fault."""
        deed = evolve(deed, by=own_user_and_host())
        try:
            await append_history_on_node(
                drill.remote.transport, self.plan.standby, self.typed.config.cluster.name, [deed]
            )
        except NodeHistoryError as error:
            self.typed.screen.show_message(f"warning: the history on {self.plan.standby} lacks this command: {error}")

    async def _keep_record(self, drill: Drill, nodes: tuple[str, ...]) -> None:
        """Store the drill's record on these nodes. A failure is only a warning, because after the crash it must not
        keep the pair from recovering."""
        if self.record.result is not DrillResult.TAKEN_OVER and self.plan.standby in nodes:
            until = round(self.typed.clock(), 3) if self.record.result is DrillResult.PASSED else 0.0
            await self._tell_history(
                drill, Deed(self.record.at, DeedKind.DRILL, about=self.record.summary, until=until)
            )
        for node in nodes:
            try:
                await drill.keep_record(node, self.record)
            except OrchestrateError as error:
                self.typed.screen.show_message(f"warning: {error}")

    async def _clean_up(self, drill: Drill, facts: ClusterFacts) -> None:
        await self._keep_record(
            drill, tuple(one for one in self.typed.config.storage_nodes if facts.node(one).reachable)
        )
        if facts.node(self.plan.victim).reachable:
            try:
                await drill.release_victim()
            except OrchestrateError as error:
                self.typed.screen.show_message(f"warning: {error}")


async def _wait_until_whole(drill: Drill) -> None:
    await drill.wait_until_whole(partial(look_at_all_nodes, drill.remote))
