"""The facts of a run, as looks, pushed events and counters come in. Nothing is decided here.

A look and the events that came while it was under way are put together so that neither can hide the other.
"""

from __future__ import annotations

import math
from operator import attrgetter

import anyio
from attrs import define, field

from orchestrator.node.follow.event_streams import DrbdEventReceived
from orchestrator.node.script_runner import NodeReply, NodeScriptRunner
from orchestrator.run.engine_messages import has_no_event_stream
from states.model.facts import ClusterFacts, NodeFacts
from states.model.fast_evolve import evolve
from states.model.per_volume_facts import map_volumes
from states.model.resource_on_node import ResourceOnNode, join_volumes
from states.model.state_enums import DiskContents, Layer, MetadataState

FRESH_SECONDS = 30.0
"""Seconds after which what was seen of a node is no ground to act on."""
KEPT_EVENTS = 1000
"""Events of a node that are kept at least, to be put together with a look that is under way."""
read_event_fields = attrgetter(
    "configured", "role", "disk", "connection", "replication", "peer_role", "peer_disk", "suspended", "volume.quorum"
)
"""What events tell of a side, counters apart."""


@define
class FactStore:
    """Newest facts of every node, and its firewall's rules as last read."""

    _facts: ClusterFacts = field(factory=ClusterFacts)
    firewalls: dict[str, str] = field(factory=dict)
    authkey: str = field(default="", repr=False)  # the cluster's, as any node has it: a secret, so it is no fact
    _recent: dict[str, list[tuple[float, DrbdEventReceived]]] = field(factory=dict)
    # of each node's newest look: boot id, and its uptime then, seconds
    _began: dict[str, tuple[str, float]] = field(factory=dict)

    @property
    def facts(self) -> ClusterFacts:
        """The newest facts of the cluster. Only the methods of this class change them."""
        return self._facts

    def record_node(self, node: NodeFacts) -> None:
        """Replace a node's facts. Callers use this for facts that come from neither a look nor an event."""
        self._facts = self._facts.with_node(node)

    def forget_identifiers(self, name: str) -> None:
        """Drop this node's generation identifiers, so that they are read again before they are compared."""
        seen = self._facts.node(name)
        sides = tuple(
            (resource, map_volumes(side, lambda one: one.changed(identifiers=None))) for resource, side in seen.sides
        )
        self.record_node(evolve(seen, sides=sides, fresh=False))

    def record_first_looks(self, answers: dict[str, NodeReply]) -> None:
        """Store the first look at every node."""
        self._facts = ClusterFacts(tuple(answer.facts for answer in answers.values()))
        for answer in answers.values():
            self.firewalls[answer.facts.name] = answer.firewall
            self.authkey = self.authkey or answer.authkey
            self._began[answer.facts.name] = (answer.facts.boot_id, answer.began)

    @property
    def nodes_with_event_stream(self) -> tuple[str, ...]:
        """Nodes whose kernel has DRBD and tells what happens to it: 8.3 has no events2."""
        return tuple(
            node.name
            for node in self.facts.nodes
            if node.layer("module").state is Layer.UP and not has_no_event_stream(node)
        )

    def record_event(self, line: DrbdEventReceived, after: ResourceOnNode | None = None) -> None:
        """Apply one pushed DRBD event to the facts. `after`: the side that results from the event, if that is known
        already."""
        # the stream broke: what it said before is no help in reading a look, nor a ground to act on
        if line.event is None:
            self._recent[line.node] = []
            self.record_node(evolve(self.facts.node(line.node), fresh=False, seen_at=-math.inf))
            return
        now = anyio.current_time()
        recent = self._recent.setdefault(line.node, [])
        recent.append((now, line))
        if len(recent) > 2 * KEPT_EVENTS:
            del recent[:KEPT_EVENTS]
        self._apply_event(line, now, after)

    def _apply_event(self, line: DrbdEventReceived, now: float, after: ResourceOnNode | None = None) -> None:
        node, resource = self.facts.node(line.node), line.event.resource if line.event is not None else ""
        if node.has_resource(resource):
            side = after or line.apply_to_side(node.side(resource))
            self.record_node(node.with_side(resource, side, fresh=False, seen_at=now))

    def record_look(self, answer: NodeReply, asked_at: float) -> None:
        """A fresh look replaces a node's facts; events that came since it was asked for are folded in again.

        If that changes nothing, the look has seen all of them, and is the newest there is.
        """
        name = answer.facts.name
        if self._is_look_superseded(answer):
            return
        if answer.facts.reachable:
            self._began[name] = (answer.facts.boot_id, answer.began)
        seen = _carry_over_disk_contents(self.facts.node(name), answer.facts)
        self.firewalls[name] = answer.firewall
        self.authkey = self.authkey or answer.authkey
        self.record_node(seen)
        self._recent[name] = [(at, line) for at, line in self._recent.get(name, []) if at >= asked_at]
        if self._recent[name]:
            now = anyio.current_time()
            for _, line in self._recent[name]:
                self._apply_event(line, now)
        if all(
            event_reported_state(side) == event_reported_state(self.facts.node(name).side(resource))
            for resource, side in seen.sides
        ):
            self.record_node(seen)

    def forget_order_of_looks(self, name: str) -> None:
        """Accept the next look at this node, whatever uptime it reports."""
        self._began.pop(name, None)

    def _is_look_superseded(self, answer: NodeReply) -> bool:
        """Whether another lane's look at this node began later and has arrived first. That look saw what the steps
        before this one did, and more."""
        boot_id, began = self._began.get(answer.facts.name, ("", 0.0))
        return answer.facts.reachable and answer.facts.boot_id == boot_id and answer.began < began

    async def refresh_counters(self, remote: NodeScriptRunner, name: str) -> None:
        """Read one node's counters."""
        seen = await remote.fetch_resync_counters(self.facts.node(name))
        self.record_node(evolve(seen, fresh=False))

    def needs_blank_disk_check(self, name: str) -> bool:
        """Whether an unused or just created device of this node was not seen blank. The create-md of a killed run may
        have been writing to it just then."""
        unproven = (DiskContents.UNKNOWN, DiskContents.DATA)
        volumes = (one for _, side in self.facts.node(name).sides for one in side.each)
        return any(
            one.volume.contents in unproven and _has_new_or_no_metadata(one) and _is_disk_untouched_and_unheld(one)
            for one in volumes
        )

    def nodes_with_stale_facts(self, names: tuple[str, ...]) -> tuple[str, ...]:
        """The nodes whose facts are too old to act on (rule fresh-facts)."""
        now = anyio.current_time()
        return tuple(name for name in names if now - self.facts.node(name).seen_at > FRESH_SECONDS)


def _carry_over_disk_contents(before: NodeFacts, now: NodeFacts) -> NodeFacts:
    """Return the new facts with the earlier known contents of each unused or just created device. Only the run's first
    look reads these contents."""
    for resource, side in now.sides:
        known = {one.volume.number: one for one in before.side(resource).each}
        after = join_volumes(
            tuple([_keep_earlier_disk_contents(one, known.get(one.volume.number, one)) for one in side.each])
        )
        now = now if after == side else now.with_side(resource, after)
    return now


def _keep_earlier_disk_contents(side: ResourceOnNode, old: ResourceOnNode) -> ResourceOnNode:
    # a look that falls into the middle of another step's work reads no identifiers: that is no reason to forget
    if (
        side.volume.contents is DiskContents.UNKNOWN
        and (_has_new_or_no_metadata(side) or side.identifiers is None)
        and _is_disk_untouched_and_unheld(side)
    ):
        return side.changed(contents=old.volume.contents, signature=side.volume.signature or old.volume.signature)
    return side


def _has_new_or_no_metadata(side: ResourceOnNode) -> bool:
    return side.volume.metadata is MetadataState.MISSING or (
        side.identifiers is not None and side.identifiers.just_created
    )


def _is_disk_untouched_and_unheld(side: ResourceOnNode) -> bool:
    """True if nothing was seen to use the disk. Otherwise data may have been written since."""
    return not (side.volume.touched or side.volume.holders)


def event_reported_state(side: ResourceOnNode) -> tuple[object, ...]:
    """Return the fields that DRBD events report for a side, each of its volumes, and its connections to further
    nodes."""
    further = [one for one in side.connections if one.peer]
    volumes = map(read_event_fields, side.each)
    devices = [one for one in side.volume.peer_devices if one.peer]
    return (
        *volumes,
        *sorted((one.peer, one.state.value, one.peer_role.value) for one in further),
        *sorted((one.peer, one.replication.value, one.peer_disk.value) for one in devices),
    )
