"""Keeps the live machines of a cluster as they are seen, and measures each resync. Whoever wants to know of a move is told by them."""

from __future__ import annotations

import math
from collections.abc import Callable
from enum import Enum

import anyio

from states.evolve import evolve
from states.facts import ClusterFacts, Generation, NodeFacts, Side
from states.goal import Goal, Ledger, Run, Wanted
from states.identifiers import ALONE, NOTHING_OF_ITS_OWN, Identifiers
from states.links import between
from states.machines.live import Machines, Moved
from states.machines.pair import Pair
from states.machines.quorum import lacks_quorum
from states.machines.recovery import case_of, stage
from states.machines.resource import HEALTHY, OPEN, classify
from states.vocabulary import ConnectionState, DiskState, Layer, Node, ReplicationState, Resource, Role
from states.watch.progress import Progress

COPYING = frozenset({ReplicationState.SYNC_SOURCE, ReplicationState.SYNC_TARGET})
WRONG_SHARE = 5
"""How many times less patient the narrator is with a state that is certainly no longer true."""
FENCE = (Node.REACHABLE, Node.UNREACHABLE, Node.FENCING, Node.FENCED)
"""The stages in which a node is lost. No look need have seen each of them."""


class Narrator:
    """Turns facts into moves of live machines: nodes, resources, layers ("LAYER on NODE") and recoveries ("recovery of RESOURCE").

    `write` adds a record to the journal; `hear` is told of every move. `acting`: somebody of ours is at work, so a move may be a
    step's. `patience`: seconds for which a half-seen state is not told; a run looks again at once, so it never is there. A
    supervisor also tells of the layers of a node that cannot be seen.
    """

    def __init__(
        self, goal: Goal, write: Callable[..., None], hear: Callable[[Moved], None], *,
        acting: Callable[[], bool] = lambda: True, patience: float = math.inf,
    ) -> None:
        self._goal = goal
        self._write = write
        self._hear = hear
        self._acting = acting
        self._patience = patience
        self._half_seen: dict[str, float] = {}
        self._known: dict[tuple[str, str], Identifiers] = {}
        self.machines = Machines(self._moved)
        self.progress: dict[str, Progress] = {}

    def observe(self, facts: ClusterFacts, ledger: Ledger) -> None:
        """Fire the events of everything that has moved."""
        for node in facts.nodes:
            for state in _stages(self.machines.state(node.name), node_state(node, facts)):
                self._see(node.name, state)
        for wanted in self._goal.resources:
            self._observe_resource(facts, ledger, wanted)
        for placed in self._goal.stack.layers if self._goal.stack is not None else ():
            for name in placed.nodes:
                node, machine = facts.node(name), f"{placed.name} on {name}"
                state_there = node.layer(placed.name).state
                told = node.reachable or (self._patience < math.inf and self.machines.state(machine) is not None)
                if told and not self._is_half_seen(machine, known=state_there is not Layer.UNKNOWN, fresh=node.fresh):
                    self._see(machine, state_there)
        self._remember(facts)

    def _observe_resource(self, facts: ClusterFacts, ledger: Ledger, wanted: Wanted) -> None:
        pair = Pair.of(facts, wanted, ledger)
        state = classify(pair)
        fresh = all(facts.node(name).fresh for name in wanted.nodes)
        wrong = not pair.met and self.machines.state(wanted.name) in HEALTHY
        if not self._is_half_seen(wanted.name, known=state not in OPEN, fresh=fresh, wrong=wrong):
            self._see(wanted.name, state)
        case = case_of(Run(self._goal, facts, ledger), wanted)
        if case is not None and fresh:
            self._see(f"recovery of {wanted.name}", stage(case))

    def _see(self, machine: str, state: Enum) -> None:
        self.machines.see(machine, state, by_us=self._acting())

    def _moved(self, moved: Moved) -> None:
        """The callback of the machines."""
        self._write(kind="moved", resource=moved.machine, **{"from": moved.before.value if moved.before else ""}, to=moved.after.value,
                    event=moved.event, surprise=moved.surprise)
        self._hear(moved)

    def _is_half_seen(self, machine: str, *, known: bool, fresh: bool, wrong: bool = False) -> bool:
        """Something has happened since the last look, and that was not too long ago. `wrong`: what was told last is certainly no
        longer so."""
        if known or fresh:
            self._half_seen.pop(machine, None)
            return False
        now: float = anyio.current_time()
        return now - self._half_seen.setdefault(machine, now) < (self._patience / WRONG_SHARE if wrong else self._patience)

    def _remember(self, facts: ClusterFacts) -> None:
        """The newest identifiers of every side are kept: a node that was away must not serve older data alone one day."""
        for wanted in self._goal.resources:
            for name in wanted.nodes:
                node, side = facts.node(name), facts.node(name).side(wanted.name)
                linked = side.connected or any(one.connection is ConnectionState.CONNECTED and not one.client for one in side.links)
                alone = node.reachable and side.role is Role.PRIMARY and not linked and not lacks_quorum(side)  # so it may write
                for one in side.each:
                    unread = alone and (not node.fresh or node.generation is Generation.V9)
                    label = f"{wanted.name}/{one.volume}" if side.volumes else wanted.name
                    found = ALONE if unread else one.identifiers if node.fresh else None
                    if found is None and self._known.get((label, name)) == ALONE and _shared(one):
                        found = NOTHING_OF_ITS_OWN  # it may be lost before the next look
                    if found is not None and str(self._known.get((label, name))) != str(found):
                        self._known[label, name] = found
                        self._write(kind="known", resource=label, node=name, identifiers=str(found))

    def with_newest(self, ledger: Ledger) -> Ledger:
        """The ledger with the identifiers that were seen since."""
        known = {(resource, node): found for resource, node, found in ledger.newest}
        now = {**known, **self._known}
        return ledger if now == known else evolve(ledger, newest=tuple((*key, found) for key, found in now.items()))

    def measure(self, facts: ClusterFacts, ledger: Ledger) -> frozenset[str]:
        """Take in the counters of every resync. Returns the resources where nothing was copied for too long."""
        now: float = anyio.current_time()
        stalled = set()
        for wanted in self._goal.resources:
            pair = Pair.of(facts, wanted, ledger)
            if classify(pair) not in (Resource.SYNCING, Resource.SYNC_STALLED):
                self.progress.pop(wanted.name, None)
                continue
            progress = self.progress.get(wanted.name, Progress()).seen(now, _newest_count(facts, wanted))
            self.progress[wanted.name] = progress
            if progress.still_for(now) > wanted.stall_after:
                stalled.add(wanted.name)
        return frozenset(stalled)


def _shared(side: Side) -> bool:
    """Its DRBD says that every other copy has all of its data."""
    links = [side.towards((link.peer,)) for link in side.links if not link.client] or [side]
    return all(one.connected and one.replication is ReplicationState.ESTABLISHED and one.peer_disk is DiskState.UP_TO_DATE for one in links)


def node_state(node: NodeFacts, facts: ClusterFacts) -> Node:
    """The state of a node as the reachable nodes know it: one that cannot be reached is Fenced if another knows it to be off."""
    if node.reachable:
        return Node.REACHABLE
    if node.name in facts.off:
        return Node.FENCED
    asked = {one.victim for other in facts.nodes if other.reachable for one in other.fencing}
    return Node.FENCING if node.name in asked else Node.UNREACHABLE


def _stages(before: Enum | None, after: Node) -> tuple[Node, ...]:
    """The stages between, and `after`."""
    if not isinstance(before, Node) or FENCE.index(after) <= FENCE.index(before):
        return (after,)
    return FENCE[FENCE.index(before) + 1:FENCE.index(after) + 1]


def _newest_count(facts: ClusterFacts, wanted: Wanted) -> int:
    """KiB out of sync as the node that was seen last counts them: both count the same blocks, and only one is asked. Of several
    connections, the one on which blocks are copied counts."""
    for link in wanted.links:
        view = between(facts, link)
        if any(view.node(name).side(link.name).replication in COPYING for name in link.nodes):
            facts, wanted = view, link
            break
    nodes = [facts.node(name) for name in wanted.nodes]
    known = [(node.seen_at, [one.out_of_sync for one in node.side(wanted.name).each if one.out_of_sync is not None]) for node in nodes]
    return int(max(((at, sum(left)) for at, left in known if left), default=(0.0, 0))[1])
