"""What is known of a cluster at one moment, as one value: for everybody who tells of it, draws it or publishes names.

Times are seconds since the epoch, except in `facts` (see there).
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum
from functools import cached_property

from attrs import Factory, evolve, field, frozen

from states.health.assessment import Assessment
from states.history.records import Pause
from states.machines.layer_state import stack_with_services_placed
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.problem import Problem
from states.model.state_enums import Resource, Role
from states.model.verify_record import VerifyResult
from states.watch.resync_stall import ResyncProgress
from states.watch.state_colours import state_beside_primary

FIRST_LOOK_SECONDS = 1.0
"""Seconds within which all machines are seen for the first time."""


@frozen
class StateMachineStatus:
    """One machine of the cluster: a resource ("r0"), a layer of a node ("gfs2 opt on linux-nas01") or a node."""

    name: str
    state: Enum
    since: float


@frozen
class StateTransition:
    """An observed state change of a machine. `event`: the table row that explains it, None for a surprise. `evidence`:
    what was seen. `served`: whether the resource had a Primary before and after."""

    at: float
    machine: str
    before: Enum | None
    after: Enum
    event: str | None
    evidence: str = ""
    served: tuple[bool, bool] = (False, False)

    @property
    def shown(self) -> StateTransition:
        """This transition with the states that people and their scripts see, which need not be those of the table's
        row."""
        before, after = self.before, self.after
        return evolve(
            self,
            before=state_beside_primary(before) if self.served[0] and isinstance(before, Resource) else before,
            after=state_beside_primary(after) if self.served[1] and isinstance(after, Resource) else after,
        )

    def to_json_dict(self) -> dict[str, object]:
        """Return the transition as a JSON object for scripts and the page. `event`: null for a surprise."""
        shown = self.shown
        return {
            "at": self.at,
            "machine": self.machine,
            "from": shown.before.value if shown.before else "",
            "to": shown.after.value,
            "event": self.event,
            "evidence": self.evidence,
        }


@frozen
class NodeLoad:
    """How busy a node is: load averages over 1, 5 and 15 minutes, cores, and open SMB sessions (None: could not be
    counted)."""

    node: str
    averages: tuple[float, float, float] = (0.0, 0.0, 0.0)
    cores: int = 1
    sessions: int | None = None

    @property
    def per_core(self) -> float:
        """The one-minute load average, for each core."""
        return self.averages[0] / max(self.cores, 1)


@frozen
class UnseenChange:
    """Something changed on a node between these two times, and no look has shown it yet."""

    node: str
    earliest: float
    latest: float


@frozen(slots=False)
class ClusterSnapshot:
    """All that is known of a cluster at one moment. `machines`: every machine, with since when. `moves`: the last ones,
    the newest at the end. `doing`: what the supervisor is about, or whom it leaves alone; "" at rest. `counts`: totals
    since the start, by the names in `supervisor.counts`. `leases`: node, and who acts on it now (holds its lease), ""
    for nobody. `marks`: node, and its maintenance mark, "" for none. `followed`: nodes whose events come by themselves
    at this moment; of the others no more is known than the last look saw. `stamps`: node, and its own time stamp of the
    newest of its DRBD's events that is in `facts` (ISO 8601). `verified`: of each resource the last verify that came to
    its end. `silent`: a node whose sign of life is overdue, and when it fell silent. `gave_up`: a node, and when its
    DRBD last gave up a silent peer. `failing_since`: when the checks of a service began to fail. `checks_passed_at`:
    when they last passed. `stalls`: the last times at which a node stood still, or a service's address was silent.
    `figures`: what the probes have found for the page."""

    cluster: str
    at: float
    goal: Goal
    facts: ClusterFacts
    machines: tuple[StateMachineStatus, ...] = ()
    moves: tuple[StateTransition, ...] = ()
    alarms: tuple[Problem, ...] = ()
    progress: tuple[tuple[str, ResyncProgress], ...] = ()
    loads: tuple[NodeLoad, ...] = ()
    maintenance: frozenset[str] = field(default=frozenset())
    doing: str = ""
    counts: Mapping[str, int] = Factory(dict)
    leases: tuple[tuple[str, str], ...] = ()
    marks: tuple[tuple[str, str], ...] = ()
    followed: frozenset[str] = field(default=frozenset())
    stamps: tuple[tuple[str, str], ...] = ()
    verified: tuple[VerifyResult, ...] = ()
    silent: tuple[tuple[str, float], ...] = ()
    gave_up: tuple[tuple[str, float], ...] = ()
    stalls: tuple[Pause, ...] = ()
    failing_since: float | None = None
    checks_passed_at: float | None = None
    unseen_changes: tuple[UnseenChange, ...] = ()
    repairing: bool = False
    figures: Mapping[str, object] = Factory(dict)

    @cached_property
    def health(self) -> Assessment:
        """The assessment of the facts, cached so that all listeners share it."""
        return Assessment(self.goal, self.facts)

    def state_of_machine(self, machine: str) -> Enum | None:
        """Return a machine's current state as it is shown to people; None if the machine was never seen."""
        state = next((one.state for one in self.machines if one.name == machine), None)
        if isinstance(state, Resource) and any(node.side(machine).role is Role.PRIMARY for node in self.facts.nodes):
            return state_beside_primary(state)
        return state

    @property
    def watch_start_time(self) -> float:
        """When the machines were first seen."""
        return min((one.since for one in self.machines), default=self.at)

    def last_state_change_time(self, machine: str) -> float | None:
        """When a machine got its present state. None if it had that state when the watch began, or when a resource
        came into sight again."""
        last = next((one for one in reversed(self.moves) if one.machine == machine), None)
        if last is not None and last.before is Resource.UNKNOWN:
            return None
        return next(
            (
                one.since
                for one in self.machines
                if one.name == machine and one.since > self.watch_start_time + FIRST_LOOK_SECONDS
            ),
            None,
        )

    def expected_layer_names(self, node: str) -> tuple[str, ...]:
        """Names of every layer that the node is to have now, lowest first."""
        below = [name for wanted in self.goal.resources if node in wanted.nodes for name in wanted.layers]
        above = [
            placed.name for placed in stack_with_services_placed(self.goal, self.facts).layers if node in placed.nodes
        ]
        return tuple(dict.fromkeys([*(name for name in below if name not in above), *above]))

    def transitions_after(self, last: StateTransition | None) -> tuple[StateTransition, ...]:
        """The moves after `last`, oldest first; all that are kept where it is not among them."""
        for index in range(len(self.moves) - 1, -1, -1):
            if self.moves[index] == last:
                return self.moves[index + 1 :]
        return self.moves
