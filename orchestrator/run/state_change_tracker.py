"""Keeps the state machines of a cluster in step with the facts, and measures each resync. The machines report each
state change to a listener."""

from __future__ import annotations

import math
from collections.abc import Callable
from enum import Enum

import anyio

from states.machines.resource import HEALTHY, UNCERTAIN_STATES, classify_pair, worst_pair
from states.machines.state_tracker import StateChanged, StateTracker
from states.model.facts import ClusterFacts, DrbdGeneration, NodeFacts
from states.model.fast_evolve import evolve
from states.model.generation_identifiers import CAUGHT_UP_IDENTIFIERS, SERVED_ALONE_IDENTIFIERS, Identifiers
from states.model.goal import Goal, RunLedger, RunState, WantedResource
from states.model.quorum import is_primary_without_quorum
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import ConnectionState, DiskState, Layer, Node, ReplicationState, Resource, Role
from states.model.three_copies_as_pairs import facts_narrowed_to_node_pair
from states.subjects.splitbrain.table import seen_states
from states.watch.resync_stall import ResyncProgress

COPYING = frozenset({ReplicationState.SYNC_SOURCE, ReplicationState.SYNC_TARGET})
STALE_PATIENCE_DIVISOR = 5
"""How many times less patient the narrator is with a state that is certainly no longer true."""
STANDSTILL_SECONDS, MOST_STANDSTILLS = 20.0, 3
"""DRBD drops a link that takes no data, and begins again, before its resync counts as stalled. A run ends after so many such tries."""
NODE_LOSS_STAGES = (Node.REACHABLE, Node.UNREACHABLE, Node.FENCING, Node.FENCED)
"""The stages in which a node is lost. No look need have seen each of them."""


class MoveTracker:
    """Turns facts into moves of live machines: nodes, resources, layers ("LAYER on NODE") and recoveries ("recovery of
    RESOURCE").

    `write` adds a record to the journal; `hear` is told of every move. `acting`: somebody of ours is at work, so a move
    may be a step's. `patience`: seconds for which a half-seen state is not told; a run looks again at once, so it never
    is there. A supervisor also tells of the layers of a node that cannot be seen.
    """

    def __init__(
        self,
        goal: Goal,
        write: Callable[..., None],
        hear: Callable[[StateChanged], None],
        *,
        acting: Callable[[], bool] = lambda: True,
        patience: float = math.inf,
    ) -> None:
        self._goal = goal
        self._write = write
        self._hear = hear
        self._acting = acting
        self._patience = patience
        self._half_seen: dict[str, float] = {}
        self._known: dict[tuple[str, str], Identifiers] = {}
        self._facts = ClusterFacts()
        self._served: dict[str, bool] = {}
        self.machines = StateTracker(self._record_state_change)
        self.progress: dict[str, ResyncProgress] = {}
        self.standstills: dict[str, list[float]] = {}
        """For each resource, the seconds for which its last resyncs stood still before they broke off."""

    def update_state_machines(self, facts: ClusterFacts, ledger: RunLedger) -> None:
        """Fire the events of everything that has moved."""
        self._facts = facts
        for node in facts.nodes:
            for state in _node_loss_stages_between(
                self.machines.last_state(node.name), node_reachability_state(node, facts)
            ):
                self._set_machine_state(node.name, state)
        for wanted in self._goal.resources:
            self._update_resource_state(facts, ledger, wanted)
        for placed in self._goal.stack.layers if self._goal.stack is not None else ():
            for name in placed.nodes:
                node, machine = facts.node(name), f"{placed.name} on {name}"
                state_there = node.layer(placed.name).state
                told = node.reachable or (self._patience < math.inf and self.machines.last_state(machine) is not None)
                if told and not self._should_wait_for_look(
                    machine, known=state_there is not Layer.UNKNOWN, fresh=node.fresh
                ):
                    self._set_machine_state(machine, state_there)
        self._record_newest_identifiers(facts)

    def _update_resource_state(self, facts: ClusterFacts, ledger: RunLedger, wanted: WantedResource) -> None:
        pair = worst_pair(facts, wanted, ledger)
        state = classify_pair(pair)
        fresh = all(facts.node(name).fresh for name in wanted.nodes)
        wrong = not pair.is_connected and self.machines.last_state(wanted.name) in HEALTHY
        if not self._should_wait_for_look(wanted.name, known=state not in UNCERTAIN_STATES, fresh=fresh, wrong=wrong):
            self._set_machine_state(wanted.name, state)
        recovery = seen_states(RunState(self._goal, facts, ledger), wanted) if fresh else {}
        for machine, seen in recovery.items():
            self._set_machine_state(machine, seen)

    def _set_machine_state(self, machine: str, state: Enum) -> None:
        self.machines.record_state(machine, state, by_us=self._acting())

    def _record_state_change(self, moved: StateChanged) -> None:
        """Write a state change to the journal and report it. This is the callback of the state machines."""
        self._write(
            kind="moved",
            resource=moved.machine,
            **{"from": moved.before.value if moved.before else ""},
            to=moved.after.value,
            event=moved.event,
            surprise=moved.is_unexpected,
        )
        serves = any(node.side(moved.machine).role is Role.PRIMARY for node in self._facts.nodes)
        served, self._served[moved.machine] = (self._served.get(moved.machine, False), serves), serves
        self._hear(evolve(moved, served=served))

    def _should_wait_for_look(self, machine: str, *, known: bool, fresh: bool, wrong: bool = False) -> bool:
        """Whether to hold back an uncertain state until the next look, which is done only for a limited time. `wrong`:
        the state that was reported last is certainly no longer true."""
        if known or fresh:
            self._half_seen.pop(machine, None)
            return False
        now: float = anyio.current_time()
        return now - self._half_seen.setdefault(machine, now) < (
            self._patience / STALE_PATIENCE_DIVISOR if wrong else self._patience
        )

    def _record_newest_identifiers(self, facts: ClusterFacts) -> None:
        """Write the newest identifiers of every side to the journal, so that a node that was away never serves older
        data alone."""
        for wanted in self._goal.resources:
            for name in wanted.nodes:
                node, side = facts.node(name), facts.node(name).side(wanted.name)
                linked = side.connected or any(
                    one.state is ConnectionState.CONNECTED and not one.client for one in side.several_peers
                )
                # so it may write
                alone = (
                    node.reachable
                    and side.role is Role.PRIMARY
                    and not (linked or side.suspended or is_primary_without_quorum(side))
                )
                for one in side.each:
                    unread = alone and (not node.fresh or node.generation is DrbdGeneration.V9)
                    label = f"{wanted.name}/{one.volume.number}" if side.has_several_volumes else wanted.name
                    found = SERVED_ALONE_IDENTIFIERS if unread else one.identifiers if node.fresh else None
                    if (
                        found is None
                        and self._known.get((label, name)) == SERVED_ALONE_IDENTIFIERS
                        and _are_peers_up_to_date(one)
                    ):
                        found = CAUGHT_UP_IDENTIFIERS  # it may be lost before the next look
                    if found is not None and str(self._known.get((label, name))) != str(found):
                        self._known[label, name] = found
                        self._write(kind="known", resource=label, node=name, identifiers=str(found))

    def ledger_with_identifiers(self, ledger: RunLedger) -> RunLedger:
        """The ledger with the identifiers that were seen since."""
        known = {(resource, node): found for resource, node, found in ledger.newest}
        now = {**known, **self._known}
        return ledger if now == known else evolve(ledger, newest=tuple((*key, found) for key, found in now.items()))

    def measure_resyncs(self, facts: ClusterFacts, ledger: RunLedger) -> frozenset[str]:
        """Take in the counters of every resync. Returns the resources where nothing was copied for too long."""
        now: float = anyio.current_time()
        stalled = set()
        for wanted in self._goal.resources:
            pair = worst_pair(facts, wanted, ledger)
            if classify_pair(pair) not in (Resource.SYNCING, Resource.SYNC_STALLED):
                if (ended := self.progress.pop(wanted.name, None)) is not None:
                    still = ended.seconds_without_progress(now) if ended.left else 0.0
                    earlier = self.standstills.get(wanted.name, [])
                    self.standstills[wanted.name] = (
                        [*earlier[1 - MOST_STANDSTILLS :], still] if still >= STANDSTILL_SECONDS else []
                    )
                continue
            progress = self.progress.get(wanted.name, ResyncProgress()).with_sample(
                now, _latest_out_of_sync_kib(facts, wanted)
            )
            self.progress[wanted.name] = progress
            if progress.seconds_without_progress(now) > wanted.stall_after:
                stalled.add(wanted.name)
        return frozenset(stalled)


def _are_peers_up_to_date(side: ResourceOnNode) -> bool:
    """Whether this side's DRBD reports that every other copy has all of its data."""
    links = [side.towards((link.peer,)) for link in side.several_peers if not link.client] or [side]
    return all(
        one.connected and one.replication is ReplicationState.ESTABLISHED and one.peer_disk is DiskState.UP_TO_DATE
        for one in links
    )


def node_reachability_state(node: NodeFacts, facts: ClusterFacts) -> Node:
    """The state of a node as the reachable nodes know it: one that cannot be reached is Fenced if another has it on
    record as off."""
    if node.reachable:
        return Node.REACHABLE
    if node.name in facts.nodes_fenced:
        return Node.FENCED
    asked = {one.victim for other in facts.nodes if other.reachable for one in other.fencing}
    return Node.FENCING if node.name in asked else Node.UNREACHABLE


def _node_loss_stages_between(before: Enum | None, after: Node) -> tuple[Node, ...]:
    """Return the stages of a node's loss that follow `before`, up to and including `after`."""
    if not isinstance(before, Node) or NODE_LOSS_STAGES.index(after) <= NODE_LOSS_STAGES.index(before):
        return (after,)
    return NODE_LOSS_STAGES[NODE_LOSS_STAGES.index(before) + 1 : NODE_LOSS_STAGES.index(after) + 1]


def _latest_out_of_sync_kib(facts: ClusterFacts, wanted: WantedResource) -> int:
    """KiB out of sync as the node that was seen last counts them: both count the same blocks, and only one is asked. Of
    several connections, the one on which blocks are copied counts."""
    for link in wanted.node_pair_links:
        view = facts_narrowed_to_node_pair(facts, link)
        if any(view.node(name).side(link.name).replication in COPYING for name in link.nodes):
            facts, wanted = view, link
            break
    nodes = [facts.node(name) for name in wanted.nodes]
    known = [
        (node.seen_at, [one.out_of_sync for one in node.side(wanted.name).each if one.out_of_sync is not None])
        for node in nodes
    ]
    return int(max(((at, sum(left)) for at, left in known if left), default=(0.0, 0))[1])
