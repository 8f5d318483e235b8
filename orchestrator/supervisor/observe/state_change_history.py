"""What has changed on a node and when, with its last log lines as evidence."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

import anyio
from attrs import define, field

from orchestrator.node.follow.follower_messages import ADDRESS_DELETED, PROBE, KernelTroubleLogged, NeedsLook
from states.machines.resource_pair import crash_overcount_note
from states.machines.state_tracker import StateChanged
from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import Goal
from states.model.resource_on_node import ResourceOnNode
from states.model.size_format import format_size
from states.watch.cluster_snapshot import StateMachineStatus, StateTransition, UnseenChange

LINES = "lines"  # said by the followers of all nodes
EVENTS = "events"  # of them, pushed by DRBD
LOGGED = "logged"  # ... lines of kernel and journal that mean something
GAPS = "gaps"  # streams that broke
OVERFLOWS = "overflows"  # ... because more came than could be taken in
LOOKS = "looks"
GLANCES = "glances"  # counters read, where nothing pushes them
MOVES = "moves"
SURPRISES = "surprises"  # moves that no table has

ALL = (LINES, EVENTS, LOGGED, GAPS, OVERFLOWS, LOOKS, GLANCES, MOVES, SURPRISES)


KEPT_MOVES = 100
"""Number of moves in a snapshot."""


@define(eq=False)
class MoveHistory:
    """Collects every move. `clock`: seconds since the epoch. `heard`: the last log lines of each node. `facts`:
    returns what is known now."""

    goal: Goal
    clock: Callable[[], float]
    heard: Callable[[str], str]
    facts: Callable[[], ClusterFacts]
    counts: dict[str, int]
    moves: deque[StateTransition] = field(factory=lambda: deque(maxlen=KEPT_MOVES))
    _seen: dict[str, StateMachineStatus] = field(factory=dict)

    @property
    def machine_states(self) -> tuple[StateMachineStatus, ...]:
        """Every machine that was seen."""
        return tuple(self._seen.values())

    def record_move(self, moved: StateChanged) -> None:
        """Add the move of a machine."""
        now = self.clock()
        self._seen[moved.machine] = StateMachineStatus(moved.machine, moved.after, now)
        event = None if moved.is_unexpected else moved.event
        evidence = self._evidence_for_state_change(moved.machine)
        self.moves.append(StateTransition(now, moved.machine, moved.before, moved.after, event, evidence, moved.served))
        if moved.before is not None:
            self.counts[MOVES] += 1
            self.counts[SURPRISES] += moved.is_unexpected

    def _evidence_for_state_change(self, machine: str) -> str:
        facts = self.facts()
        layer, _, place = machine.rpartition(" on ")
        if layer:
            node = facts.node(place)
            said = node.layer(layer).detail if node.reachable else f"{place} cannot be seen: {node.why}"
            return "; ".join(filter(None, (said, self.heard(place))))
        for wanted in self.goal.resources:
            if wanted.name == machine:
                sides = [describe_side(facts.node(name), machine) for name in wanted.nodes]
                return "; ".join(filter(None, (*sides, *map(self.heard, wanted.nodes))))
        return next((node.why for node in facts.nodes if node.name == machine), "")


def describe_side(node: NodeFacts, resource: str) -> str:
    """One side in a few of DRBD's words."""
    if not node.reachable:
        return f"{node.name}: cannot be seen ({node.why})"
    side: ResourceOnNode = node.side(resource)
    dirty = f", {format_size(side.out_of_sync)} out of sync{crash_overcount_note(side)}" if side.out_of_sync else ""
    return (
        f"{node.name}: {side.role.value} {side.disk.value}, {side.connection.value} {side.replication.value}, "
        f"peer {side.peer_role.value} {side.peer_disk.value}{dirty}"
    )


RECENT_SECONDS = 5.0
"""Seconds for which a log line may explain a change."""


@define
class RecentLogLines:
    """The newest line of each node's logs."""

    _last: dict[str, tuple[float, str]] = field(factory=dict)

    def store_line(self, logged: KernelTroubleLogged) -> None:
        """Keep a line."""
        self._last[logged.node] = (
            anyio.current_time(),
            f"{logged.node} logs: {logged.trouble.kind.value}: {logged.trouble.text}",
        )

    def recent_line_of(self, node: str) -> str:
        """The line that this node logged in the last seconds; "" if there is none."""
        at, text = self._last.get(node, (0.0, ""))
        return text if text and anyio.current_time() - at <= RECENT_SECONDS else ""


# When something changed on a node, as far as its follower tells. The look that shows what it was can come much later.


SWEPT = frozenset({"units", "mounts", "locks"})


@define
class UnseenChanges:
    """`sweep_seconds`: between two comparisons by a follower."""

    sweep_seconds: float
    _first: dict[str, tuple[float, UnseenChange]] = field(factory=dict)

    @property
    def oldest(self) -> tuple[UnseenChange, ...]:
        """Of each node, the first change that no look has covered."""
        return tuple(change for _, change in self._first.values())

    def add(self, message: NeedsLook, probe_seconds: dict[str, int], *, at: float, steady: float) -> None:
        """`at`: seconds since the epoch. `steady`: the same moment, by the clock of the looks."""
        probe = probe_seconds.get(message.text.partition(" ")[0]) if message.what == PROBE else None
        within = self.sweep_seconds if message.what in SWEPT else 0.0 if message.what == ADDRESS_DELETED else probe
        if within is not None:
            self._first.setdefault(message.node, (steady, UnseenChange(message.node, at - within, at)))

    def drop_covered(self, node: str, asked_at: float) -> None:
        """A look that began then has come back."""
        if node in self._first and self._first[node][0] <= asked_at:
            del self._first[node]
