"""Holds the lease of a cluster for the length of one run: takes it on every node, renews it, gives it back.

If another run holds the lease and renews it, this one gives up. If the lease is not renewed, this one waits until it
has run out.
"""

from __future__ import annotations

import math
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from functools import cache

import anyio
from anyio.abc import TaskGroup
from attrs import define, field

from orchestrator.errors import LeaseHeldError, RefusedError, StepFailedError
from orchestrator.node.job_record import describe_job
from orchestrator.node.lease import (
    LEASE_TTL_SECONDS,
    LeaseHeldByOther,
    describe_other_run,
    is_holder_dead,
    is_supervisor_holder,
    parse_lease_requester,
)
from orchestrator.node.script_runner import NodeReply, NodeScriptRunner
from orchestrator.run.job_records import require_no_job, write_job_record
from orchestrator.run.progress_listener import ProgressListener
from orchestrator.tasks import background_tasks
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited
from states.model.facts import ClusterFacts, NodeFacts
from states.model.fast_evolve import evolve
from states.model.goal import Goal, Refused
from states.model.job import JobKind
from states.model.state_enums import Direction
from states.rules.jobs import (
    AskedWork,
    PairChange,
    SeenJob,
    is_given_up_by,
    last_job_number,
    restores_left_by,
    seen_jobs,
)
from states.rules.node_reachability import SUDO
from states.rules.supervisor_limits import BEING_REPAIRED, TAKEN_DOWN

RETRY_SECONDS = 1.0
"""Seconds between two attempts to take a lease that another run holds."""
SUPERVISOR_RETRY_SECONDS = 0.3
"""The same for a lease that a supervisor holds. Each answer of a node tells it whether a command wants the lease."""
RELEASE_TIMEOUT_SECONDS = 10.0
"""Seconds that giving the lease back may take."""
LookMadeAhead = Callable[[str], NodeReply | None]


@define
class LeaseHolder:
    """The leases of one run. `epochs`: what each node said when it was taken; it must never change under us.

    `is_dead`: whether a holder is known to have ended, so that its lease need not be waited out. `unseen`: nodes that a
    supervisor has just failed to reach. They are not asked again: a silent one holds up the others for 10 to 30 s.
    `ahead`: gives a look that was made just before the run. It counts if no other run has had the lease since.
    `wanted`: the command that asks a supervisor for its lease; "" before one does.
    """

    remote: NodeScriptRunner
    holder: str
    watch: ProgressListener
    is_dead: Callable[[str], bool] = is_holder_dead
    unseen: tuple[NodeFacts, ...] = ()
    ahead: LookMadeAhead | None = None
    asked: AskedWork = PairChange.START  # what the run is about to do
    epochs: dict[str, int] = field(factory=dict)
    wanted: str = ""
    has_skipped_look: bool = False
    ended_jobs: set[str] = field(factory=set)  # the names of their records
    _renewed: dict[str, float] = field(factory=dict)  # by node: when anything last did it
    _renewing: set[str] = field(factory=set)
    _marked: set[str] = field(factory=set)

    async def acquire_all(self) -> dict[str, NodeReply]:
        """Take the lease of every node and look, in one round trip each. Raises LeaseHeldError, also if a long job is in
        the way."""
        began = anyio.current_time()
        answers = {node.name: NodeReply(evolve(node, seen_at=began), sent=False) for node in self.unseen}
        asked = [name for name in self.remote.config.node_names if name not in answers]
        complete = anyio.Event()
        async with anyio.create_task_group() as group:
            for name in asked[1:]:
                group.start_soon(self._try_acquire_on_node, name, answers, complete)
            for name in asked[:1]:  # its command leaves at once, theirs while it is under way
                await self._try_acquire_on_node(name, answers, complete)
        # two runs that hold one node each must not wait for each other
        if any(answer.held for answer in answers.values()):
            await self._release_acquired(answers)
            for answer in answers.values() if is_supervisor_holder(self.holder) else ():
                if answer.held is None or not self.is_dead(answer.held.holder):
                    self.check_still_held(answer)
            for name in asked:
                await self._wait_and_acquire_on_node(name, answers)
                if answers[name].held is not None:
                    await self._release_acquired(answers)
                self.check_still_held(answers[name])
        for answer in answers.values():
            self.check_still_held(answer, began)
        if not is_supervisor_holder(self.holder):
            require_no_job(
                ClusterFacts(tuple(answer.facts for answer in answers.values())), self.holder, self.asked, self.is_dead
            )
        return answers

    async def _give_up_jobs(self, goal: Goal, facts: ClusterFacts) -> None:
        for seen in seen_jobs(facts):
            job, name = seen.job, seen.job.record_name
            if job.holder == self.holder or name in self.ended_jobs:
                continue
            if is_given_up_by(goal, seen, has_died=self.is_dead(job.holder)):
                nodes, number = (node.name for node in facts.nodes if node.reachable), last_job_number(facts, name) + 1
                await write_job_record(self.remote.transport, nodes, job, number, has_ended=True)
                self.ended_jobs.add(name)
                if job.kind is JobKind.FSCK_REPAIR:
                    for node in (one for one in facts.nodes if one.maintenance == BEING_REPAIRED):
                        await self.remote.set_maintenance_mark(node.name, "-")
                for one in (SeenJob(ended, False, seen.works, None) for ended in (*restores_left_by(job), job)):
                    goes_on = one.job.kind in (JobKind.DISKS, JobKind.UPGRADE)  # `up` itself begins these again
                    outcome = "continues that work." if goes_on else f"ends that job; {one.advice}"
                    self.watch.show_message(f"{describe_job(one)} This command {outcome}")

    async def _try_acquire_on_node(self, name: str, answers: dict[str, NodeReply], complete: anyio.Event) -> None:
        """Ask one node. Then renew its lease until all have answered, because one that hangs takes longer than a lease
        lasts."""
        answer = answers[name] = await self._take_lease_with_facts(name)
        if len(answers) == len(self.remote.config.node_names):
            complete.set()
        if answer.epoch is None:
            return
        self.epochs[name] = answer.epoch  # from now on it is given back on every way out
        while not complete.is_set():
            with anyio.move_on_after(LEASE_TTL_SECONDS / 2):
                await complete.wait()
                return
            await self.remote.renew_lease(name, self.holder, answer.epoch)

    async def _take_lease_with_facts(self, name: str) -> NodeReply:
        if self.ahead is not None and self.ahead(name) is not None:
            taken = await self.remote.try_take_lease(name, self.holder, "-")
            if taken.epoch is not None:
                self.epochs[name] = taken.epoch
            known = self.ahead(name)  # with the events that have come meanwhile
            if known is not None and not known.facts.lease_holder and taken.epoch == known.facts.lease_epoch + 1:
                self.has_skipped_look = True
                return evolve(known, epoch=taken.epoch, wanted=taken.wanted)
        return await self.remote.take_lease_and_look(name, self.holder, zeros=True)

    async def _release_acquired(self, answers: dict[str, NodeReply]) -> None:
        for name, answer in answers.items():
            if answer.epoch is not None:
                await self.remote.release_lease(name, self.holder)
                self.epochs.pop(name, None)

    async def _wait_and_acquire_on_node(self, name: str, answers: dict[str, NodeReply]) -> None:
        """Ask for one node's lease until it is free, and look at the node. Stops asking if the holder renews it."""
        over, least = "-", LEASE_TTL_SECONDS + 1
        say_once = cache(self.watch.show_message)
        while True:
            answer = answers[name] = await self.remote.try_take_lease(name, self.holder, over)
            if answer.epoch is not None:
                self.epochs[name] = answer.epoch
            if answer.held is None:
                answers[name] = await self.remote.take_lease_and_look(name, self.holder, over, zeros=True)
                return
            if is_supervisor_holder(answer.held.holder) and not self.is_dead(answer.held.holder):
                say_once(f"The supervisor is repairing something on {name}. Waiting until its current step has ended.")
                await anyio.sleep(SUPERVISOR_RETRY_SECONDS)
                continue
            if answer.held.left > least:
                return
            least = answer.held.left
            over = answer.held.holder if self.is_dead(answer.held.holder) else "-"
            if over == "-":
                say_once(f"{describe_lease_holder(answer.held)}. Waiting for it to end.")
                await anyio.sleep(RETRY_SECONDS)

    def check_still_held(self, answer: NodeReply, asked: float = 0.0) -> None:
        """Check that the lease is still ours. Raises LeaseHeldError if it is not, StepFailedError if a node cannot keep
        it.

        `asked`: the time from which this answer renews it."""
        if answer.held is not None:
            raise LeaseHeldError(
                f"{describe_lease_holder(answer.held)}.\n  next: wait for it to end, then type the same again"
            )
        if answer.newer:
            raise StepFailedError(
                f"A newer orchestrate manages {answer.facts.name}, and this one cannot read its records.\n"
                f"  seen: /var/lib/orchestrate/format there says {answer.newer}, this version knows 1\n"
                "  next: install the newer version here, then type the same again"
            )
        if answer.forbidden:
            raise RefusedError(
                Refused(
                    "needs-root",
                    f"every step on {answer.facts.name}",
                    f"{answer.forbidden} is not root there",
                    SUDO.format(answer.forbidden, answer.facts.name),
                )
            )
        if answer.unwritten:
            raise StepFailedError(
                f"{answer.facts.name} cannot write to /var/lib/orchestrate, where it keeps the lease.\n"
                f"  seen: {answer.unwritten}\n  next: make room or mount it writable, then type the same again"
            )
        self.wanted = answer.wanted or self.wanted
        name = answer.facts.name
        if answer.epoch is not None:
            self._renewed[name] = max(asked, self._renewed.get(name, 0.0))
        if answer.epoch is not None and self.epochs.setdefault(name, answer.epoch) != answer.epoch:
            raise LeaseHeldError(
                f"The lease of {name} was lost: another orchestrate command has run there meanwhile.\n"
                "  next: type the same again"
            )

    async def clear_fenced_marks(self, facts: ClusterFacts) -> None:
        """Clear the marks that a node is off, as soon as that node is seen to run. The next time it is lost, it may
        still be running."""
        if not self.remote.config.has_services:
            return
        seen = {node.name for node in facts.nodes if node.reachable}
        async with anyio.create_task_group() as group:
            for node in facts.nodes:
                back = tuple(sorted(seen & set(node.off)))
                if back:
                    group.start_soon(self.remote.clear_powered_off_marks, node.name, back)

    async def mark_nodes_up_or_down(self, goal: Goal, facts: ClusterFacts) -> bool:
        """Write on each node whether a command has taken it down or up, for the supervisor. Called before the first
        step, so a refused command changes nothing. Returns False if a node did not answer. Raises StepFailedError."""
        if goal.unasked or goal.empties is not None:
            return True
        await self._give_up_jobs(goal, facts)
        wants = TAKEN_DOWN if goal.direction is Direction.DOWN else ""
        about = goal.only or frozenset(self.remote.config.node_names)
        # an error raised in a task would end the run as a group of errors, which reads as a bug
        failed: dict[str, str] = {}
        names = {
            node.name
            for node in facts.nodes
            if node.reachable and node.name in about - self._marked and node.maintenance != wants
        }
        async with anyio.create_task_group() as group:
            for name in sorted(names):
                group.start_soon(self._write_up_or_down_mark, name, wants, failed)
        if failed:
            said = "; ".join(f"{name}: {failed[name]}" for name in sorted(failed))
            raise StepFailedError(
                f"could not write to /var/lib/orchestrate that the node is to be {wants or 'up'}: {said}\n"
                "  next: type the same command again"
            )
        return names <= self._marked

    async def _write_up_or_down_mark(self, name: str, wants: str, failed: dict[str, str]) -> None:
        outcome = await self.remote.set_maintenance_mark(name, wants or "-", "taken-down")
        if isinstance(outcome, CommandExited) and outcome.code != 0:
            failed[name] = decode_and_sanitize(outcome.stderr).strip() or f"its shell ended with exit {outcome.code}"
        elif isinstance(outcome, CommandExited):
            self._marked.add(name)

    def start_due_renewals(self, group: TaskGroup, due: float = LEASE_TTL_SECONDS / 4) -> None:
        """Start to renew the leases that were not renewed for `due` seconds, because a long wait must not lose them.
        Does not wait: a node may be slow, and gets one renewal at a time."""
        now = anyio.current_time()
        for name in self.epochs:
            if name not in self._renewing and now - self._renewed.get(name, -math.inf) > due:
                self._renewed[name] = now
                self._renewing.add(name)
                group.start_soon(self._renew_on_node, name)

    async def renew_forever(self, group: TaskGroup) -> None:
        """Renew the leases until the group ends, whatever else its tasks wait for."""
        while True:
            await anyio.sleep(LEASE_TTL_SECONDS / 4)
            self.start_due_renewals(group, LEASE_TTL_SECONDS / 3)

    async def renew_due(self) -> None:
        """Renew the leases that are due, and wait for it."""
        async with anyio.create_task_group() as group:
            self.start_due_renewals(group)

    async def _renew_on_node(self, name: str) -> None:
        outcome = await self.remote.renew_lease(name, self.holder, self.epochs[name])
        self._renewing.discard(name)
        if isinstance(outcome, CommandExited):
            self.wanted = parse_lease_requester(decode_and_sanitize(outcome.stdout)) or self.wanted

    async def release_all(self) -> None:
        """Give every lease back. On a node that cannot be reached it runs out."""
        async with anyio.create_task_group() as group:
            for name in self.epochs:
                group.start_soon(self.remote.release_lease, name, self.holder)


def describe_lease_holder(held: LeaseHeldByOther) -> str:
    """A sentence on the run that holds a lease, without its full stop."""
    other = describe_other_run(held.who)
    return f"{other} is running" if other else f"Another orchestrate command ({held.holder}) is running on {held.node}"


@asynccontextmanager
async def hold_lease(
    remote: NodeScriptRunner, holder: str, watch: ProgressListener, asked: AskedWork = PairChange.STOP
) -> AsyncIterator[tuple[LeaseHolder, ClusterFacts]]:
    """Hold the lease of every node for a single step. Yields it with what was seen when it was taken, and always gives
    it back. Raises LeaseHeldError."""
    tenure = LeaseHolder(remote, holder, watch, asked=asked)
    try:
        answers = await tenure.acquire_all()
        async with background_tasks() as group:
            group.start_soon(tenure.renew_forever, group)  # a power cycle takes minutes
            yield tenure, ClusterFacts(tuple(answers[name].facts for name in remote.config.node_names))
    finally:
        with anyio.CancelScope(shield=True), anyio.move_on_after(RELEASE_TIMEOUT_SECONDS):
            await tenure.release_all()
