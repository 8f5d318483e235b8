"""Looks at a standby as soon as the other node's heartbeat is overdue, and keeps the answer for a take-over."""

from __future__ import annotations

import math

import anyio
from attrs import define, evolve, field

from orchestrator.node.script_runner import NodeReply
from states.model.facts import NodeFacts
from states.model.goal import Goal
from states.watch.look_ahead import LOOK_AHEAD_SECONDS, standby_after_loss

OVERDUE_SECONDS = 0.5


@define
class LookAheadStore:
    """The times are those of the steady clock. `silent`: nodes that have not been heard since they were overdue."""

    silent: set[str] = field(factory=set)
    _overdue: dict[str, float] = field(factory=dict)
    _answers: dict[str, NodeReply] = field(factory=dict)

    @property
    def next_due_time(self) -> float:
        """When the next heartbeat is overdue."""
        return min(self._overdue.values(), default=math.inf)

    def expect_heartbeat(self, node: str, every: float) -> None:
        """One has just come."""
        self.silent.discard(node)
        self._overdue[node] = anyio.current_time() + every + OVERDUE_SECONDS

    def take_overdue_nodes(self) -> list[str]:
        """Each is named once for each silence."""
        found = [node for node, at in self._overdue.items() if at <= anyio.current_time()]
        self._overdue = {node: at for node, at in self._overdue.items() if node not in found}
        self.silent.update(found)
        return found

    def keep(self, answer: NodeReply) -> None:
        """The node's newest look."""
        self._answers[answer.facts.name] = answer

    def drop(self, node: str) -> None:
        """Something has happened there that DRBD's events do not tell."""
        self._answers.pop(node, None)

    def answer_of(self, goal: Goal, node: NodeFacts) -> NodeReply | None:
        """What a run may use in place of its first look. `node`: as it is known now."""
        kept = self._answers.get(node.name)
        if kept is None or anyio.current_time() - kept.facts.seen_at > LOOK_AHEAD_SECONDS:
            return None
        facts = standby_after_loss(goal, kept.facts, node)
        return None if facts is None else evolve(kept, facts=facts)
