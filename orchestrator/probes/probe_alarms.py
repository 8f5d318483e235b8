"""Asks a probe again and again, as its alarm rule says."""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Iterable, Mapping

import anyio
from attrs import define, evolve, field

from orchestrator.config import Config
from orchestrator.errors import OrchestrateError
from orchestrator.probes.all_probes import PROBES
from orchestrator.probes.probe import AlarmRule, Answer, Question
from orchestrator.supervisor.listeners.protocols import WithoutCounts
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import CHECK, advise_repair
from states.watch.alarm_timing import LastingProblems
from states.watch.cluster_snapshot import ClusterSnapshot

MakeQuestion = Callable[[ClusterFacts], Question]
PROBE_FAILED = ProblemKind("probe-failed", Severity.WARNING, only_leader_knows=True)
RETRY_SECONDS = 20.0
"""After an error. One error alone is no alarm, because a node may have failed just then."""


@define(eq=False)
class ProbeAlarms(WithoutCounts):
    """A listener with the alarms of one probe. `failure`: the alarm that the probe itself fails. `figures`: of its last
    answer. `last_answer`: None until the probe has answered, and after an error."""

    name: str
    config: Config
    ask: Callable[[Question], Awaitable[Answer]]
    rule: AlarmRule
    make_question: MakeQuestion
    lasting: LastingProblems
    failure: Problem | None = None
    figures: Mapping[str, object] = field(factory=dict)
    last_answer: Answer | None = None
    _failures: int = 0
    _snapshot: ClusterSnapshot | None = None
    _applies: bool = True
    _reachable: frozenset[str] = frozenset()
    _asking: anyio.CancelScope | None = None
    _due: float = math.inf
    _due_changed: anyio.Event = field(factory=anyio.Event)

    @property
    def alarms(self) -> tuple[Problem, ...]:
        """See ListenerWithAlarms."""
        return self.lasting.alarms if self.failure is None else (*self.lasting.alarms, self.failure)

    @property
    def applies(self) -> bool:
        """Whether the probe is asked, by the last snapshot."""
        return self._applies

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """See SnapshotListener."""
        applies = self.rule.applies(self.config, snapshot.facts)
        reachable = frozenset(node.name for node in snapshot.facts.nodes if node.reachable)
        if self.rule.gives_way and self._asking is not None and self._reachable - reachable:
            self._asking.cancel()
        if not applies:
            self.lasting, self._due = _lasting_problems(self.rule), math.inf
            self.failure, self._failures = None, 0
        elif not self._applies or reachable - self._reachable:
            self._ask_within(self.rule.first_after_seconds)
        self.lasting.alarms = self.rule.without_excused(self.lasting.alarms, self.config, snapshot.facts)
        self._snapshot, self._applies, self._reachable = snapshot, applies, reachable

    def ask_again(self) -> None:
        """Forget the last answer, because a command has changed the nodes since. That command may still be at work."""
        self.last_answer = None
        self._ask_within(RETRY_SECONDS if self._applies else math.inf)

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
                except Exception as error:
                    self._note_failure(error)
                    raise  # the supervisor logs it, and calls `run` again
                finally:  # after an error, too
                    self._asking = None
                    self._ask_within(self._pause_seconds() if self._applies else math.inf)

    async def _ask_once(self, snapshot: ClusterSnapshot) -> None:
        if self.rule.only_at_rest and (snapshot.repairing or any(holder for _, holder in snapshot.leases)):
            return
        answer = await self.ask(evolve(self.make_question(snapshot.facts), raised=self.lasting.alarms))
        self.failure, self._failures, self.figures = None, 0, answer.figures
        self.last_answer = answer
        if self._applies:
            found = self.rule.without_excused(answer.problems, self.config, (self._snapshot or snapshot).facts)
            self.lasting.take_answer(found, answer.silent, anyio.current_time())

    def _note_failure(self, error: Exception) -> None:
        self._failures, self.last_answer = self._failures + 1, None
        if self._failures > 1:
            is_ours = isinstance(error, OrchestrateError)  # the text of any other error may have a secret
            self.failure = Problem(
                PROBE_FAILED,
                _subject_of(self.name),
                f'the probe "{self.name}" fails, so its alarms are neither raised nor cleared',
                " ".join(str(error).split()) if is_ours else f"it has ended with {type(error).__name__}",
                advise_repair("", "read the error in the supervisor's log", CHECK),
            )

    def _pause_seconds(self) -> float:
        rule = self.rule
        usual = rule.every_seconds or self.config.supervise.look_every
        if self._failures == 1:
            return min(usual, RETRY_SECONDS)
        if self.lasting.has_unconfirmed:
            return min(usual, rule.must_last_seconds)
        return min(usual, rule.while_raised_seconds or usual) if self.lasting.alarms else usual

    def _ask_within(self, seconds: float) -> None:
        self._due = min(self._due, anyio.current_time() + seconds)
        self._due_changed.set()


def _subject_of(probe: str) -> str:
    return f"probe {probe}"


def _lasting_problems(rule: AlarmRule, standing: Iterable[Problem] = ()) -> LastingProblems:
    kinds = {kind.code: kind for kind in rule.kinds if kind.is_private}  # a stored alarm has kept only the code
    raised = tuple(evolve(one, kind=kinds.get(one.code, one.kind)) for one in rule.select(standing))
    return LastingProblems(rule.must_last_seconds, raised, rule.quiet_seconds)


def create_probe_alarms(
    config: Config, make_question: MakeQuestion, standing: Iterable[Problem] = ()
) -> tuple[ProbeAlarms, ...]:
    """A listener for each probe with an alarm rule. `standing`: the alarms of an earlier supervisor."""
    raised = tuple(standing)
    failed = {one.about: evolve(one, kind=PROBE_FAILED) for one in raised if one.code == PROBE_FAILED.code}
    return tuple(
        ProbeAlarms(
            probe.name,
            config,
            probe.ask,
            rule,
            make_question,
            _lasting_problems(rule, raised),
            failed.get(_subject_of(probe.name)),
        )
        for probe in PROBES
        if (rule := probe.alarm) is not None
    )
