"""Steps to one node: rules once more, intent on disk, send, outcome on disk. Never retries; the engine looks and
decides."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any, TypeVar

import anyio
from attrs import define, field, frozen

from orchestrator.errors import OrchestrateError, RefusedError
from orchestrator.layers.layer_driver_types import StepContext
from orchestrator.node.script_runner import NodeReply, NodeScriptRunner, StepResult
from orchestrator.run.journal import Journal
from states.model.consent import Consent
from states.model.facts import ClusterFacts
from states.model.goal import Goal, RunLedger, RunState, Step
from states.planning.expected_effects import facts_after_step
from states.planning.step_safety_gate import refuse_if_rule_violated


@define
class _PendingLook:
    """A look that has not begun. `connected`: see NodeScriptRunner.look_after_steps."""

    connected: bool = False
    seen: anyio.Event = field(factory=anyio.Event)
    answer: NodeReply | None = None


@define
class SharedLooks:
    """Looks at nodes under the lease of one run, one at a time for each node."""

    remote: NodeScriptRunner
    holder: str
    _next: dict[str, _PendingLook] = field(factory=dict)
    _turns: dict[str, anyio.Lock] = field(factory=dict)

    async def await_fresh_look(self, node: str, *, connected: bool) -> NodeReply:
        """What a look shows that began after this was asked."""
        look = self._next.get(node)
        if look is not None:
            look.connected |= connected
            await look.seen.wait()
            if look.answer is not None:
                return look.answer
            return await self.await_fresh_look(node, connected=connected)  # who looked was ended before the answer
        look = self._next[node] = _PendingLook(connected)
        try:
            async with self._turns.setdefault(node, anyio.Lock()):
                del self._next[node]  # who asks from now on needs a later one
                answer = look.answer = await self.remote.look_after_steps(node, self.holder, connected=look.connected)
            return answer
        finally:
            if self._next.get(node) is look:
                del self._next[node]
            look.seen.set()


Result = TypeVar("Result")
Leases = tuple[tuple[str, str, int], ...]
"""Node, holder, epoch: whose turn it is on each node."""
Saver = Callable[[Step, ClusterFacts, Leases], Awaitable[str]]
"""Saves what a split brain's victim alone has, verifies it, and says where. Raises OrchestrateError if it is not all
there."""
MAX_RESOURCES_WITH_OWN_LOOK = 3
"""With more resources than these, steps that end at nearly the same time share a look at their node, because each look
reads every resource. With fewer, a step is done sooner if its own shell looks."""


@frozen
class BatchResult:
    """What one batch of steps came back with."""

    node: str
    steps: tuple[Step, ...]
    answer: NodeReply


class StepExecutor:
    """Sends steps under one lease. `run_id` makes operation ids unique between runs; it comes in as a value."""

    def __init__(self, remote: NodeScriptRunner, journal: Journal, goal: Goal, holder: str, run_id: str) -> None:
        self._remote = remote
        self._journal = journal
        self._goal = goal
        self._holder = holder
        self.run_id = run_id
        self._count = 0
        self._looks = SharedLooks(remote, holder)

    def _next_operation_id(self, step: Step) -> str:
        self._count += 1
        # a claim names the consent it was made under
        consent = f"-{step.arguments(Consent).identifiers_token}" if step.kind.takes is Consent else ""
        return f"{self.run_id}-{self._count:03d}-{step.kind.value}-{step.claim_subject}{consent}"

    async def send_steps(
        self,
        steps: tuple[Step, ...],
        sender: StepContext,
        ledger: RunLedger,
        epoch: int,
        narrate: Callable[[Step], None],
        ended: Callable[[bool], None] = lambda _: None,
        *,
        answer_before_look: bool = False,
    ) -> BatchResult:
        """Carry out steps of one node, in order, in one round trip. `ended` is told whether all have succeeded, if
        they have come to their end and the node is still to be looked at. Raises RefusedError and JournalError before sending."""
        node = steps[0].node
        facts, stack = sender.facts, self._goal.stack
        for step in steps:
            self._refuse_if_rule_violated(step, facts, ledger)
            if stack is not None and any(one.follows for one in steps):  # see `batch_follow_up_steps`
                facts = facts_after_step(facts, step, self._goal.resources.find(step.resource), stack)
        named = tuple((step, self._next_operation_id(step)) for step in steps)
        self._journal.write(*(self._intent_record(step, op) for step, op in named))
        for step in steps:
            narrate(step)

        async def shared_look_after_steps(node: str, results: tuple[StepResult, ...], *, connected: bool) -> NodeReply:
            ended([one.code for one in results] == [0] * len(steps))
            return await self._looks.await_fresh_look(node, connected=connected)

        apart = answer_before_look or len(self._goal.resources) > MAX_RESOURCES_WITH_OWN_LOOK
        answer = await self._remote.run_steps(
            node,
            named,
            sender,
            self._holder,
            epoch,
            shared_look_after_steps if apart else None,
        )
        self._journal.write(*(self._outcome_record(step, op, answer) for step, op in named))
        return BatchResult(node, steps, answer)

    async def save_victim_changes(
        self,
        step: Step,
        facts: ClusterFacts,
        ledger: RunLedger,
        saver: Saver,
        epochs: dict[str, int],
        narrate: Callable[[Step], None],
    ) -> str:
        """Have the victim's changes saved: no command of the node's, but intent and outcome all the same. Returns the
        place."""
        ended = self._admit_and_record_intent(step, facts, ledger)
        narrate(step)
        try:
            place = await saver(step, facts, tuple((node, self._holder, epoch) for node, epoch in epochs.items()))
        except OrchestrateError as error:
            self._journal.write({**ended, "said": "not saved", "text": str(error)})
            raise
        self._journal.write({**ended, "said": "saved", "text": place})
        return place

    async def carry_out(self, step: Step, facts: ClusterFacts, work: Callable[[], Awaitable[Result]]) -> Result:
        """Carry out a step of a job, which holds no lease. Raises RefusedError and JournalError before `work` begins."""
        ended = self._admit_and_record_intent(step, facts, RunLedger())
        try:
            result = await work()
        except OrchestrateError as error:
            self._journal.write({**ended, "said": "failed", "text": str(error)})
            raise
        self._journal.write({**ended, "said": "done", "text": step.description})
        return result

    def _admit_and_record_intent(self, step: Step, facts: ClusterFacts, ledger: RunLedger) -> dict[str, Any]:
        """Return the beginning of the step's outcome record."""
        self._refuse_if_rule_violated(step, facts, ledger)
        op = self._next_operation_id(step)
        self._journal.write(self._intent_record(step, op))
        return {"kind": "outcome", "run": self.run_id, "op": op, "key": step.key, "node": step.node}

    def _refuse_if_rule_violated(self, step: Step, facts: ClusterFacts, ledger: RunLedger) -> None:
        """Ask the step's rules once more, as the gate did, on what is known now. Raises RefusedError."""
        run = RunState(self._goal, facts, ledger)
        refused = refuse_if_rule_violated(run, self._goal.resources.find(step.resource), step)
        if refused is not None:
            raise RefusedError(refused)

    def _intent_record(self, step: Step, op: str) -> dict[str, Any]:
        return {
            "kind": "intent",
            "run": self.run_id,
            "op": op,
            "key": step.key,
            "node": step.node,
            "row": step.event,
            "effect": "destructive" if step.destructive else "idempotent",
            "because": step.because,
            "expect": step.kind.journal_expect(step),
        }

    def _outcome_record(self, step: Step, op: str, answer: NodeReply) -> dict[str, Any]:
        result = next((one for one in answer.results if one.key == step.key), None)
        if result is None:
            said = "not sent" if not answer.sent else "unknown"
            return {
                "kind": "outcome",
                "run": self.run_id,
                "op": op,
                "key": step.key,
                "said": said,
                "why": answer.facts.why,
            }
        return {
            "kind": "outcome",
            "run": self.run_id,
            "op": op,
            "key": step.key,
            "node": step.node,
            "said": "exited",
            "code": result.code,
            "began": result.began,
            "ended": result.ended,
            "looked": answer.facts.ended,
            "text": result.text[-400:] if result.code else "",
        }
