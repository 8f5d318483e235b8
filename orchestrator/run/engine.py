"""The loop for one goal: look, decide, send, look. No policy lives here; `states.planning.decide` is asked after
everything new.

One task owns the facts and decides. Sends, event streams and polls run beside it and only put what they saw into its
queue. Time comes from anyio's clock, so the same loop runs in virtual time on simulated nodes.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from enum import Enum
from functools import reduce
from typing import Any

import anyio
import anyio.lowlevel
from anyio.abc import TaskGroup
from anyio.streams.memory import MemoryObjectReceiveStream
from attrs import define, field

from orchestrator.errors import LeaseYieldedError, OrchestrateError, RefusedError
from orchestrator.layers.layer_driver_types import StepContext
from orchestrator.node.follow.event_streams import DrbdEventReceived, DrbdEventStreams
from orchestrator.node.lease import LEASE_TTL_SECONDS, is_holder_dead
from orchestrator.node.script_runner import NodeReply, NodeScriptRunner
from orchestrator.run.engine_messages import (
    Inbox,
    LookReturned,
    Message,
    SendFailed,
    StepResultsReturned,
    StepsEnded,
    VictimChangesSaved,
    nodes_to_poll_for_counters,
    seconds_until_next_poll,
)
from orchestrator.run.fact_store import FactStore
from orchestrator.run.journal import Journal, Record
from orchestrator.run.lease_holder import RELEASE_TIMEOUT_SECONDS, LeaseHolder, LookMadeAhead
from orchestrator.run.progress_listener import ProgressListener
from orchestrator.run.slow_nodes import SlowNodes
from orchestrator.run.state_change_tracker import MOST_STANDSTILLS, MoveTracker
from orchestrator.run.step_executor import BatchResult, Saver, StepExecutor
from orchestrator.subjects.symptoms.failed_step import explain_and_record_failure
from states.diagnosis.failed_step import StepFailed
from states.diagnosis.stuck_refusals import refusal_for_layer_timeout, refusal_for_wait_timeout
from states.machines.layer_state import readable_layers
from states.machines.resource import classify_pair, worst_pair
from states.machines.resource_pair import Pair
from states.model.copy_age import ledger_preferring_last_primary
from states.model.facts import ClusterFacts, NodeFacts
from states.model.fast_evolve import evolve
from states.model.goal import (
    Decision,
    FreshFactsNeeded,
    Goal,
    GoalReached,
    ReadySteps,
    RefusalKind,
    Refused,
    RunLedger,
    RunState,
    Step,
    Waiting,
    WantedResource,
)
from states.model.per_volume_facts import has_unread_identifiers
from states.model.state_enums import Layer
from states.model.step_kinds import Action
from states.planning.decide import decide
from states.planning.during_resync import is_only_resync_left, is_wait_for_resync
from states.planning.follow_up_steps import PreparedPromotion, batch_follow_up_steps, prepare_promotion
from states.planning.node_record_steps import pending_record_steps
from states.rules.jobs import change_of_goal, without_job
from states.watch.resync_stall import ResyncProgress

UNSYNCED_RECORD_KINDS = frozenset({"looked", "awaits", "came", "moved", "known"})
"""Kinds of records that no decision depends on. They need not wait for the disk."""
RECORD_AFTER_SECONDS = 5.0
"""Two sides that can connect do so sooner, and then need no record of which one is older."""
MAX_SENDS = 4
"""How often a run may send the same step if no look shows an effect."""


class ResyncPatience(Enum):
    """Which resyncs a run waits for, when nothing else is left to do."""

    ALL = "all"
    SHORT = "short"
    NONE = "none"


@define
class CurrentWait:
    """An event that the run waits for. `since`: when it began to wait, by the monotonic clock."""

    waiting: Waiting
    since: float


@define
class Engine:
    """One run towards one goal. Raises RefusedError, LeaseHeldError, JournalError; returns GoalReached.

    A run that nobody asked for (`goal.unasked`) waits for nothing but its own steps, and yields to a command
    (LeaseYieldedError). `leave_within`: seconds that giving the lease back may take. `unseen`, `ahead`: see
    LeaseHolder.
    """

    remote: NodeScriptRunner
    journal: Journal
    goal: Goal
    holder: str
    run_id: str
    watch: ProgressListener
    ledger: RunLedger = field(factory=RunLedger)
    is_dead: Callable[[str], bool] = is_holder_dead
    saver: Saver | None = None
    leave_within: float = RELEASE_TIMEOUT_SECONDS
    unseen: tuple[NodeFacts, ...] = ()
    ahead: LookMadeAhead | None = None
    patience: ResyncPatience = ResyncPatience.ALL
    ended_before_resync: bool = field(default=False, init=False)
    _store: FactStore = field(factory=FactStore)
    _looking: set[str] = field(factory=set)
    _sends: dict[str, int] = field(factory=dict)
    _began: dict[str, float] = field(factory=dict)  # the node's uptime when each step last began
    _wait: CurrentWait | None = None
    _unconfirmed_refusal: str = ""
    _promotions: list[PreparedPromotion] = field(factory=list)
    _lease: LeaseHolder = field(init=False)
    _executor: StepExecutor = field(init=False)
    _move_tracker: MoveTracker = field(init=False)
    _slow: SlowNodes = field(init=False)

    def __attrs_post_init__(self) -> None:
        self._lease = LeaseHolder(
            self.remote, self.holder, self.watch, self.is_dead, self.unseen, self.ahead, change_of_goal(self.goal)
        )
        self._move_tracker = MoveTracker(self.goal, self._write_journal, self.watch.on_state_change)
        self._slow = SlowNodes(self.remote, self.goal, self.watch)
        self._executor = StepExecutor(self.remote, self.journal, self.goal, self.holder, self.run_id)

    @property
    def facts(self) -> ClusterFacts:
        """The newest facts of the cluster."""
        return reduce(without_job, self._lease.ended_jobs, self._store.facts)

    @property
    def resyncs(self) -> dict[str, ResyncProgress]:
        """The progress of each resource that is being copied."""
        return self._move_tracker.progress

    async def run(self, *why: Record) -> GoalReached:
        """Bring the resources to the goal. The lease is released however the run ends. `why`: records that are written
        before the run's own."""
        begun = {"run": self.run_id, "kind": "run", "goal": self.goal.direction.value, "holder": self.holder}
        # a repair's first intent takes this to the disk with it
        self.journal.write(*why, begun, sync=not self.goal.unasked)
        try:
            await self._take_lease_and_look()
            reached = await self._run_in_task_group()
        except OrchestrateError as error:
            self._write_journal(kind="end", said=str(error), code=error.code)
            raise
        finally:
            with anyio.CancelScope(shield=True), anyio.move_on_after(self.leave_within):
                await self._lease.release_all()
        self._write_journal(kind="end", said="reached", code=0)
        return reached

    def _write_journal(self, **record: Any) -> None:
        self.journal.write({"run": self.run_id, **record}, note=record["kind"] in UNSYNCED_RECORD_KINDS)

    async def _take_lease_and_look(self) -> None:
        answers = await self._lease.acquire_all()
        self._store.record_first_looks({name: answers[name] for name in self.remote.config.node_names})
        await self._lease.clear_fenced_marks(self.facts)
        for node in self.facts.nodes:
            self._write_journal(
                kind="looked", node=node.name, began=node.uptime, ended=node.ended, state=node.state.value, why=node.why
            )
        self._update_resync_progress()
        self.ledger = ledger_preferring_last_primary(self.goal, self.facts, self.ledger)

    # -- the loop ------------------------------------------------------------------------------------------------------

    async def _run_in_task_group(self) -> GoalReached:
        """Work until a look shows that the goal is reached. Raises an error itself, not as a group with one error."""
        ended: GoalReached | OrchestrateError
        send, receive = anyio.create_memory_object_stream[Message](math.inf)
        async with send, receive, anyio.create_task_group() as group:
            try:
                ended = await self._decide_and_act_loop(group, send, receive)
            except OrchestrateError as error:
                ended = error
            group.cancel_scope.cancel()
        if isinstance(ended, OrchestrateError):
            raise await self._with_kernel_lines(ended)
        return ended

    async def _with_kernel_lines(self, error: OrchestrateError) -> OrchestrateError:
        """Return the error of a failed step with the node's kernel messages added. Other errors are returned unchanged,
        and so is that of a node that lacks programs, which needs no further explanation."""
        if not isinstance(error, RefusedError) or not isinstance(failed := error.refused, StepFailed):
            return error
        node, began = self.facts.node(failed.step.node), self._began.get(failed.step.key)
        if began is None or not node.reachable or node.to_install:
            return error
        return RefusedError(await explain_and_record_failure(self.remote, failed, began))

    async def _decide_and_act_loop(
        self, group: TaskGroup, send: Inbox, receive: MemoryObjectReceiveStream[Message]
    ) -> GoalReached:
        async def enqueue_event(line: DrbdEventReceived) -> None:
            send.send_nowait(line)  # there is room for any number: a burst arrives whole

        streams = DrbdEventStreams(self.remote, group, enqueue_event)
        # a poll waits for a node that hangs, and the other one's lease must not run out
        group.start_soon(self._lease.renew_forever, group)
        while True:
            # to start a stream would slow the steps of a take-over down
            if not self._lease.has_skipped_look or (self.ledger.sent and not self.ledger.in_flight):
                streams.start_following(self._store.nodes_with_event_stream)
            self._start_promotions(group, send)
            decision = self._decide_with_deadline()
            self._move_tracker.update_state_machines(self.facts, self.ledger)
            # who is lost later may have gone on alone before
            self.ledger = self._move_tracker.ledger_with_identifiers(self.ledger)
            self.ended_before_resync = self._leaves_resync_running(decision)
            decision = GoalReached() if self.ended_before_resync else decision
            if isinstance(decision, ReadySteps | GoalReached):
                decision = await self._write_wanted_up_down_marks(decision)
            decision = self._insert_pending_record_steps(decision)
            # else what came of the last step would never be known
            if isinstance(decision, GoalReached) and not self.ledger.in_flight:
                return decision
            if self.goal.unasked and not self.ledger.in_flight and (ended := self._end_repair_early(decision)):
                return ended
            if self.goal.unasked and self._lease.wanted:  # a command waits for the step in flight
                await self._wait_and_handle_messages(receive, decision, group)
                continue
            if isinstance(decision, Refused) and not self.ledger.in_flight:
                decision = self._look_again_or_refuse(decision)
            self._start_steps_or_looks(decision, group, send)
            await self._wait_and_handle_messages(receive, decision, group)

    def _leaves_resync_running(self, decision: Decision) -> bool:
        run = RunState(self.goal, self.facts, self.ledger)
        if self.patience is ResyncPatience.ALL or not is_only_resync_left(run, decision):
            return False
        # a resync begins slowly, so its first rate says little
        waited = self._wait is not None and anyio.current_time() - self._wait.since >= RECORD_AFTER_SECONDS
        long = waited and not self.ledger.stalled and any(one.estimate.is_long for one in self.resyncs.values())
        return long or self.patience is ResyncPatience.NONE

    def _insert_pending_record_steps(self, decision: Decision) -> Decision:
        """Return the pending record steps in place of a decision that ends the run or has waited for long. With these
        steps, the nodes write down what the run has learnt about their copies."""
        long = (
            isinstance(decision, Waiting)
            and self._wait is not None
            and anyio.current_time() - self._wait.since >= RECORD_AFTER_SECONDS
        )
        if not long and not isinstance(decision, GoalReached | Refused):
            return decision
        return pending_record_steps(RunState(self.goal, self.facts, self.ledger)) or decision

    async def _write_wanted_up_down_marks(self, decision: ReadySteps | GoalReached) -> Decision:
        """Mark each node as wanted up or down. A run does not end until each node has its mark, because a supervisor
        would undo the run's work."""
        told = await self._lease.mark_nodes_up_or_down(self.goal, self.facts)
        return (
            decision
            if told or isinstance(decision, ReadySteps)
            else FreshFactsNeeded(self.remote.config.node_names, "a node did not answer")
        )

    def _end_repair_early(self, decision: Decision) -> GoalReached | None:
        """End a repair that would only wait, because the supervisor sees what comes next. Raises LeaseYieldedError if a
        command wants the lease."""
        if self._lease.wanted:
            raise LeaseYieldedError(f"a command ({self._lease.wanted}) asked for the lease")
        return GoalReached((f"waits: {decision.why}",)) if isinstance(decision, Waiting) else None

    def _look_again_or_refuse(self, refused: Refused) -> FreshFactsNeeded:
        """Look once more before a rule may refuse, because the nodes are not looked at in the same moment. Then raises
        RefusedError."""
        if (longer := self._slow.look_longer(refused, self.facts, self._looking)) is not None:
            return longer
        final = refused.kind not in (RefusalKind.RULE, RefusalKind.FAILED) or refused.is_failed_step
        if final or (self._unconfirmed_refusal == refused.rule and not self._looking):
            raise RefusedError(refused)
        nodes = self.remote.config.node_names if self._unconfirmed_refusal != refused.rule else ()
        self._unconfirmed_refusal = refused.rule
        return FreshFactsNeeded(nodes, f"rule {refused.rule} refuses: to see it twice")

    def _decide_with_deadline(self) -> Decision:
        decision = decide(self.goal, self.facts, self.ledger)
        if isinstance(decision, FreshFactsNeeded) and self._wait is not None:
            return decision  # a look in between does not begin the wait anew: a flapping link has a deadline too
        if not isinstance(decision, Waiting):
            self._end_wait()
            return decision
        now = anyio.current_time()
        if self._wait is None or (self._wait.waiting.event, self._wait.waiting.layer) != (
            decision.event,
            decision.layer,
        ):
            self._end_wait()
            self._wait = CurrentWait(decision, now)
            self._write_journal(kind="awaits", event=decision.event, resource=decision.resource)
        if decision.deadline is not None and now - self._wait.since >= decision.deadline:
            return self._timeout_refusal(decision, now - self._wait.since)
        if len(standstills := self._move_tracker.standstills.get(decision.resource, ())) >= MOST_STANDSTILLS:
            return self._timeout_refusal(decision, sum(standstills))
        return decision

    def _timeout_refusal(self, waiting: Waiting, waited: float) -> Refused:
        if waiting.layer:
            return refusal_for_layer_timeout(waiting, waited)
        pair = self._pair_of_resource(waiting.resource)
        return refusal_for_wait_timeout(waiting, self.facts, pair, classify_pair(pair), waited)

    def _end_wait(self) -> None:
        if self._wait is not None:
            waited = anyio.current_time() - self._wait.since
            self._write_journal(
                kind="came",
                event=self._wait.waiting.event,
                resource=self._wait.waiting.resource,
                waited=round(waited, 3),
            )
            self._wait = None

    def _start_steps_or_looks(self, decision: Decision, group: TaskGroup, send: Inbox) -> None:
        """Start what the decision asks for; nothing here waits for an answer."""
        if isinstance(decision, ReadySteps):
            old = self._store.nodes_with_stale_facts(self.remote.config.node_names)
            nodes = self._slow.nodes_to_refresh(old, self._looking)
            decision = FreshFactsNeeded(nodes, "what was seen is too old to act on") if old else decision
        if isinstance(decision, ReadySteps):
            run = RunState(self.goal, self.facts, self.ledger)
            decision = batch_follow_up_steps(run, decision)
            for node in self.remote.config.node_names:
                batch = tuple(step for step in decision.steps if step.node == node)
                for lane in dict.fromkeys(step.execution_lane for step in batch):
                    steps = tuple(step for step in batch if step.execution_lane == lane)
                    self._mark_steps_in_flight(steps)
                    group.start_soon(self._send_batch, steps, send, prepare_promotion(run, steps))
                # the other node has nothing to do: let it be read meanwhile, if something of it is unknown
                if not batch:
                    self._look_if_idle_and_unknown(node, group, send)
        if isinstance(decision, FreshFactsNeeded):
            for node in decision.nodes:
                self._start_look(node, group, send)
        if isinstance(decision, Waiting) and decision.event == "answers":
            for node in self.remote.config.node_names:
                self._look_if_idle_and_unknown(node, group, send)

    def _start_promotions(self, group: TaskGroup, send: Inbox) -> None:
        """Send the prepared promotions. Clients are waiting, so this comes before the look at the node that has stopped
        serving."""
        while self._promotions:
            promotion = self._promotions.pop()
            first = promotion.steps[0]
            if not self.ledger.is_busy(first.resource, first.node):
                self._mark_steps_in_flight(promotion.steps)
                group.start_soon(self._send_batch, promotion.steps, send, None, promotion.facts)

    def _look_if_idle_and_unknown(self, node: str, group: TaskGroup, send: Inbox) -> None:
        """Look at a node that has nothing to do, if something of it is unknown or is just changing."""
        busy = self.ledger.is_busy(node=node)
        unknown = any(has_unread_identifiers(side) for _, side in self.facts.node(node).sides)
        between = any(
            fact.state not in (Layer.UP, Layer.DOWN) for fact in readable_layers(self.goal, self.facts.node(node))
        )
        if not busy and (unknown or between):
            self._start_look(node, group, send)

    def _mark_steps_in_flight(self, batch: tuple[Step, ...]) -> None:
        began = self.facts.node(batch[0].node).uptime
        sent = {**dict(self.ledger.sent), **{step.key: began for step in batch}}
        chosen = {
            step.resource: step.node for step in batch if step.kind in (Action.FORCE_PRIMARY, Action.CLEAR_BITMAP)
        }
        for step in batch:
            self._sends[step.key] = self._sends.get(step.key, 0) + 1
        self.ledger = evolve(
            self.ledger,
            sent=tuple(sent.items()),
            in_flight=self.ledger.in_flight | {step.key for step in batch},
            chosen=tuple({**dict(self.ledger.chosen), **chosen}.items()),
            archives=self.ledger.archives_valid_after(batch),
        )

    async def _send_batch(
        self,
        batch: tuple[Step, ...],
        send: Inbox,
        then: PreparedPromotion | None,
        expected: ClusterFacts | None = None,
    ) -> None:
        """Send a batch of steps to its node, and put the results into the queue. `then`: what is sent if all of the
        batch succeeds. `expected`: the facts of a batch that was prepared."""
        node, asked = batch[0].node, anyio.current_time()
        try:
            if batch[0].kind.saves:
                send.send_nowait(await self._save_victim_changes(batch[0]))
                return
            sender = StepContext(
                self.remote.config, expected or self.facts, self._store.firewalls.get(node, ""), self._store.authkey
            )
            sent = await self._executor.send_steps(
                batch,
                sender,
                self.ledger,
                self._lease.epochs[node],
                self.watch.on_step_sent,
                lambda succeeded: send.send_nowait(StepsEnded(batch, then if succeeded else None)),
                answer_before_look=then is not None,
            )
            send.send_nowait(StepResultsReturned(sent, asked))
        except OrchestrateError as error:
            send.send_nowait(SendFailed(error))

    async def _save_victim_changes(self, step: Step) -> VictimChangesSaved:
        if self.saver is None:
            raise ValueError(f"{step.key}: this run has no `saver`")
        return VictimChangesSaved(
            step,
            await self._executor.save_victim_changes(
                step, self.facts, self.ledger, self.saver, self._lease.epochs, self.watch.on_step_sent
            ),
        )

    def _start_look(self, node: str, group: TaskGroup, send: Inbox) -> None:
        if node not in self._looking:
            self._looking.add(node)
            group.start_soon(self._look_at_node, node, send)

    async def _look_at_node(self, node: str, send: Inbox) -> None:
        asked = anyio.current_time()
        is_retry = self._slow.is_waiting and not self.facts.node(node).reachable  # nothing is known of its disks
        answer = await self.remote.take_lease_and_look(
            node, self.holder, zeros=is_retry, contents=self._store.needs_blank_disk_check(node)
        )
        send.send_nowait(LookReturned(answer, asked))

    # -- taking in what was seen ---------------------------------------------------------------------------------------

    async def _wait_and_handle_messages(
        self, receive: MemoryObjectReceiveStream[Message], decision: Decision, group: TaskGroup
    ) -> None:
        """Wait for the next message (or the next due poll), then take in everything that is there."""
        with anyio.move_on_after(self._seconds_until_poll(decision)) as scope:
            self._handle_message(await receive.receive())
        if scope.cancelled_caught and isinstance(decision, Waiting):
            await self._poll_awaited_nodes(decision)
        await anyio.lowlevel.checkpoint()  # half a burst of events is not yet a state
        while self._handle_queued_messages(receive):
            await anyio.lowlevel.checkpoint()
        self._lease.start_due_renewals(group)

    def _handle_queued_messages(self, receive: MemoryObjectReceiveStream[Message]) -> bool:
        """Handle the messages that are in the queue. Returns False if there were none."""
        count = receive.statistics().current_buffer_used
        for _ in range(count):
            self._handle_message(receive.receive_nowait())
        return count > 0

    def _seconds_until_poll(self, decision: Decision) -> float:
        """Seconds until something is due without an event."""
        if not isinstance(decision, Waiting) or decision.event == "answers":
            return LEASE_TTL_SECONDS / 4
        left = math.inf
        if decision.deadline is not None and self._wait is not None:
            left = max(0.05, self._wait.since + decision.deadline - anyio.current_time())
        progress = self._move_tracker.progress.get(decision.resource)
        return min(seconds_until_next_poll(decision, progress.eta if progress else None, self.facts), left)

    async def _poll_awaited_nodes(self, waiting: Waiting) -> None:
        """Look at the waiting resource's nodes, both at once; while blocks are copied, only at the counters."""
        if is_wait_for_resync(waiting):
            async with anyio.create_task_group() as group:
                for name in nodes_to_poll_for_counters(waiting, self.facts):
                    group.start_soon(self._store.refresh_counters, self.remote, name)
            self._update_resync_progress()
            return
        answers: list[LookReturned] = []
        async with anyio.create_task_group() as group:
            for node in waiting.nodes:
                group.start_soon(self._poll_one_node, node, answers)
        for looked in answers:
            self._handle_message(looked)

    async def _poll_one_node(self, node: str, answers: list[LookReturned]) -> None:
        asked = anyio.current_time()
        answers.append(LookReturned(await self.remote.take_lease_and_look(node, self.holder), asked))

    def _handle_message(self, message: Message) -> None:
        if isinstance(message, DrbdEventReceived):
            self._store.record_event(message)
        elif isinstance(message, LookReturned):
            self._looking.discard(message.answer.facts.name)
            self._check_lease_and_store_look(message.answer, message.asked_at)
        elif isinstance(message, StepsEnded):
            self.ledger = evolve(self.ledger, ended=self.ledger.ended | {step.key for step in message.steps})
            self._promotions += [] if message.promotion is None else [message.promotion]
        elif isinstance(message, StepResultsReturned):
            self._handle_step_results(message.sent, message.asked_at)
        elif isinstance(message, VictimChangesSaved):
            archives = {**dict(self.ledger.archives), message.step.resource: message.place}
            self.ledger = evolve(
                self.ledger, archives=tuple(archives.items()), in_flight=self.ledger.in_flight - {message.step.key}
            )
            self.watch.on_step_finished(message.step.key, 0, 0.0)
        else:
            raise message.error

    def _check_lease_and_store_look(self, answer: NodeReply, asked_at: float) -> None:
        self._lease.check_still_held(answer, asked_at)
        self._store.record_look(answer, asked_at)
        self._update_resync_progress()

    def _handle_step_results(self, sent: BatchResult, asked_at: float) -> None:
        keys = {step.key for step in sent.steps}
        destructive = {step.key for step in sent.steps if step.destructive}
        self.ledger = evolve(self.ledger, in_flight=self.ledger.in_flight - keys, ended=self.ledger.ended - keys)
        self._check_lease_and_store_look(sent.answer, asked_at)
        for result in sent.answer.results:
            self.watch.on_step_finished(result.key, result.code, result.ended - result.began)
            self._began[result.key] = result.began
            late = DRBDADM_TIMEOUT_TEXT in result.text and result.key not in destructive
            if result.code not in (0, 75, 76) and not late and not _is_transient_error(result.text):
                self._mark_step_failed(result.key, f"exit {result.code}: {result.text or 'it said nothing'}")
        for step in sent.steps:
            if self._sends[step.key] >= MAX_SENDS:
                last = next(
                    (result.text for result in sent.answer.results if result.key == step.key), sent.answer.facts.why
                )
                how = f": {last}" if last else ", and without a message. Another program may undo it"
                self._mark_step_failed(step.key, f"tried {MAX_SENDS} times without a lasting effect{how}")

    def _mark_step_failed(self, key: str, seen: str) -> None:
        self.ledger = evolve(self.ledger, failed=(*self.ledger.failed, (key, seen)))

    # -- what is told --------------------------------------------------------------------------------------------------

    def _pair_of_resource(self, resource: str) -> Pair:
        wanted: WantedResource = next(one for one in self.goal.resources if one.name == resource)
        return worst_pair(self.facts, wanted, self.ledger)

    def _update_resync_progress(self) -> None:
        """Measure and report the progress of every resync, and note the stalled ones in the ledger."""
        stalled = self._move_tracker.measure_resyncs(self.facts, self.ledger)
        for resource, progress in self._move_tracker.progress.items():
            self.watch.on_progress(resource, progress)
        if stalled != self.ledger.stalled:
            self.ledger = evolve(self.ledger, stalled=stalled)


DRBDADM_TIMEOUT_TEXT = "did not terminate within"
"""What drbdadm says of a command of its own that took longer than 5 s. On a busy node a look tells what came of it."""
TRANSIENT_ERROR_CODES = ("(-10)", "(-18)", "(-19)", "(-23)", "(158)")
"""Errors of the kernel that a new look and a second try may get past: refused by peer, transient, concurrent, timeout,
and an unknown resource, which the last step of a killed `down` has taken away since the look."""


def _is_transient_error(text: str) -> bool:
    return any(code in text for code in TRANSIENT_ERROR_CODES)
