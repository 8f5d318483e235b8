"""Asks a probe again and again, as its alarm rule says."""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Iterable

import anyio
from attrs import define, evolve, field

from orchestrator.config import Config
from orchestrator.probes.all_probes import PROBES
from orchestrator.probes.probe import AlarmRule, Answer, Question
from orchestrator.supervisor.listeners.protocols import WithoutCounts
from states.model.facts import ClusterFacts
from states.model.problem import Problem
from states.watch.alarm_timing import LastingProblems
from states.watch.cluster_snapshot import ClusterSnapshot

MakeQuestion = Callable[[ClusterFacts], Question]


@define(eq=False)
class ProbeAlarms(WithoutCounts):
    """A listener with the alarms of one probe."""

    config: Config
    ask: Callable[[Question], Awaitable[Answer]]
    rule: AlarmRule
    make_question: MakeQuestion
    lasting: LastingProblems
    _snapshot: ClusterSnapshot | None = None
    _applies: bool = True
    _reachable: frozenset[str] = frozenset()
    _asking: anyio.CancelScope | None = None
    _due: float = math.inf
    _due_changed: anyio.Event = field(factory=anyio.Event)

    @property
    def alarms(self) -> tuple[Problem, ...]:
        """See ListenerWithAlarms."""
        return self.lasting.alarms

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """See SnapshotListener."""
        applies = self.rule.applies(self.config, snapshot.facts)
        reachable = frozenset(node.name for node in snapshot.facts.nodes if node.reachable)
        if self.rule.gives_way and self._asking is not None and self._reachable - reachable:
            self._asking.cancel()
        if not applies:
            self.lasting, self._due = LastingProblems(self.rule.must_last_seconds), math.inf
        elif not self._applies or reachable - self._reachable:
            self._ask_within(self.rule.first_after_seconds)
        self._snapshot, self._applies, self._reachable = snapshot, applies, reachable

    async def run(self) -> None:
        """See SnapshotListener."""
        while True:
            with anyio.move_on_at(self._due):
                await self._due_changed.wait()
            self._due_changed = anyio.Event()
            if self._snapshot is not None and anyio.current_time() >= self._due:
                self._due = math.inf
                try:
                    with anyio.CancelScope() as self._asking:
                        await self._ask_once(self._snapshot)
                finally:  # after an error, too
                    self._asking = None
                    self._ask_within(self._pause_seconds() if self._applies else math.inf)

    async def _ask_once(self, snapshot: ClusterSnapshot) -> None:
        if self.rule.only_at_rest and (snapshot.repairing or any(holder for _, holder in snapshot.leases)):
            return
        answer = await self.ask(evolve(self.make_question(snapshot.facts), raised=self.alarms))
        if self._applies:
            self.lasting.take_answer(self.rule.select(answer.problems), answer.silent, anyio.current_time())

    def _pause_seconds(self) -> float:
        rule = self.rule
        usual = rule.every_seconds or self.config.supervise.look_every
        if self.lasting.has_unconfirmed:
            return min(usual, rule.must_last_seconds)
        return min(usual, rule.while_raised_seconds or usual) if self.alarms else usual

    def _ask_within(self, seconds: float) -> None:
        self._due = min(self._due, anyio.current_time() + seconds)
        self._due_changed.set()


def create_probe_alarms(
    config: Config, make_question: MakeQuestion, standing: Iterable[Problem] = ()
) -> tuple[ProbeAlarms, ...]:
    """A listener for each probe with an alarm rule. `standing`: the alarms of an earlier supervisor."""
    raised = tuple(standing)
    return tuple(
        ProbeAlarms(
            config, probe.ask, rule, make_question, LastingProblems(rule.must_last_seconds, rule.select(raised))
        )
        for probe in PROBES
        if (rule := probe.alarm) is not None
    )
