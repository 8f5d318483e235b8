"""A probe: what it asks, and when its problems are alarms."""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Any

from attrs import Factory, field, frozen

from orchestrator.config import Config
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.journal import Journal
from states.machines.kept_part import Difference
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind
from states.model.verify_record import KnownVerifies

FindAlarms = Callable[["Question"], Awaitable[tuple[tuple[Problem, ...], tuple[str, ...]]]]
"""Asks all probes. Gives the pair's alarms, and the probes that have got no answer."""


@frozen
class Question:
    """All that a probe knows. `now`: seconds since the epoch. `thorough`: also find notes, which takes longer.
    `may_repair`: a supervisor asks. `raised`: its alarms of this probe. `after_change`: `up` has just worked on this
    part."""

    remote: NodeScriptRunner
    facts: ClusterFacts
    now: float
    thorough: bool = False
    may_repair: bool = False
    raised: tuple[Problem, ...] = ()
    read_verifies: Callable[[], KnownVerifies] = Factory(
        lambda self: lambda: KnownVerifies.from_facts(self.facts), takes_self=True
    )
    journal: Journal | None = None  # that of the supervisor, for the jobs that a probe starts
    log: Any = None  # the same
    find_alarms: FindAlarms | None = None  # the same
    after_change: bool = False
    clock: Callable[[], float] = time.time  # for a job that a probe starts, when `now` is long past

    @property
    def config(self) -> Config:
        """The cluster's configuration."""
        return self.remote.config

    @property
    def reachable(self) -> list[str]:
        """The nodes that have answered the look."""
        return [node.name for node in self.facts.nodes if node.reachable]

    @property
    def storing(self) -> list[str]:
        """The nodes with storage that have answered the look."""
        return [name for name in self.config.storage_nodes if name in self.reachable]

    @property
    def running(self) -> list[str]:
        """The nodes with storage that have answered the look, or are only slow."""
        return [name for name in self.config.storage_nodes if name in self.reachable or self.facts.is_only_slow(name)]

    def keep_raised(self, found: Iterable[Problem], is_unchecked: Callable[[Problem], bool]) -> tuple[Problem, ...]:
        """Return `found`, and the raised alarms whose cause the probe could not check this time."""
        problems = tuple(found)
        keys = {one.key for one in problems}
        return *problems, *(one for one in self.raised if one.key not in keys and is_unchecked(one))


def _as_tuple(problems: Iterable[Problem]) -> tuple[Problem, ...]:
    return tuple(problems)


def _as_differences(differences: Iterable[Difference]) -> tuple[Difference, ...]:
    return tuple(differences)


@frozen
class Answer:
    """What a probe has found. `silent`: nodes or resources of which the probe has learnt nothing. `unheard`: the same,
    without the nodes that had nothing to say. `activities`: work that is under way and is no problem, in words for
    people. `figures`: JSON for the page, by its subject. `differences`: of a part that `up` keeps in place."""

    problems: tuple[Problem, ...] = field(default=(), converter=_as_tuple)
    silent: frozenset[str] = frozenset()
    unheard: frozenset[str] = Factory(lambda self: self.silent, takes_self=True)
    activities: tuple[str, ...] = ()
    figures: Mapping[str, object] = Factory(dict)
    differences: tuple[Difference, ...] = field(default=(), converter=_as_differences)


@frozen
class AlarmRule:
    """When the leading supervisor asks a probe, and which of its problems become alarms."""

    kinds: tuple[ProblemKind, ...]
    applies: Callable[[Config, ClusterFacts], bool]
    """If not, the probe is not asked, and has no alarms."""
    every_seconds: float | None
    """None: `look_every` of cluster.toml."""
    must_last_seconds: float = 0.0
    """A new problem is asked for again after so long. A command cannot wait, and reports it at once."""
    first_after_seconds: float = 0.0
    """After the supervisor has begun, or a node has come back."""
    while_raised_seconds: float | None = None
    """In place of `every_seconds`, so that an alarm ends soon after its cause."""
    only_at_rest: bool = False
    """Not asked while a command or a repair is at work."""
    gives_way: bool = False
    """The probe may hold the lease. It is cancelled when a node is lost, because a take-over would wait for that."""
    quiet_seconds: Mapping[str, float] = Factory(dict)
    """See LastingProblems."""
    excuses: Callable[[Config, ClusterFacts, Problem], bool] = lambda *_: False
    """Such a problem is no alarm."""

    def without_excused(self, problems: Iterable[Problem], config: Config, facts: ClusterFacts) -> tuple[Problem, ...]:
        """Return the problems of this rule's kinds that the facts do not excuse. These are alarms."""
        return tuple(one for one in self.select(problems) if not self.excuses(config, facts, one))

    def select(self, problems: Iterable[Problem]) -> tuple[Problem, ...]:
        """Return the problems of this rule's kinds. They are matched by code, because a stored alarm has kept only the
        code of its kind."""
        return tuple(one for one in problems if any(one.code == kind.code for kind in self.kinds))


@frozen
class Probe:
    """A check that is made beside the look at the nodes. `ask` asks the nodes, and has a pure function judge their
    answers. `alarm`: None if no supervisor asks. `slow`: it takes seconds, so `check` is the only command that asks."""

    name: str
    ask: Callable[[Question], Awaitable[Answer]]
    alarm: AlarmRule | None = None
    slow: bool = False


def is_watched(config: Config, _facts: ClusterFacts) -> bool:
    """The usual `applies` of an alarm rule."""
    return config.supervise.policy != "off"
