"""The facts that are expected after steps and awaited events. Only plans believe this; the engine believes looks."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from itertools import groupby

from states.handshake import HandshakeVerdict
from states.machines.all_tables import MACHINES
from states.machines.resource import TABLE, worst_pair
from states.machines.resource_pair import Pair, only_activity_log_is_dirty
from states.model.facts import ClusterFacts
from states.model.fast_evolve import evolve
from states.model.goal import RunLedger, Step, Waiting, WantedResource
from states.model.per_volume_facts import facts_per_volume, map_volumes, merge_per_volume_facts, volume_numbers
from states.model.profiles import LayerStack
from states.model.quorum import is_primary_without_quorum
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import ConnectionState, DiskState, Layer, ReplicationState, Resource, TransitionTrigger
from states.model.step_effects import PlannedStep, as_up_to_date, expected_net_settings, with_layers
from states.model.three_copies_as_pairs import facts_narrowed_to_node_pair, merge_node_pair_facts_back

RESYNC_VERDICTS = frozenset(
    {HandshakeVerdict.BITMAP_SYNC, HandshakeVerdict.FULL_SYNC, HandshakeVerdict.REVERTED, HandshakeVerdict.SPLIT_AUTO}
)
MEETING_EVENTS = {"peer_found"} | {
    row.event
    for row in TABLE
    if row.by is TransitionTrigger.AWAITED and row.source in (Resource.CONNECTING, Resource.DEGRADED, Resource.FROZEN)
}
"""Two sides that were apart meet. The first is that of a link between two of three copies."""


def facts_after_step(
    facts: ClusterFacts, step: Step, wanted: WantedResource | None, stack: LayerStack | None = None
) -> ClusterFacts:
    """The facts one step is expected to leave behind. `wanted`: the step's resource, None for the stack's own."""
    wanted = wanted or WantedResource(step.resource, ())
    if step.kind.effect is not None:
        facts = step.kind.effect(PlannedStep(facts, step, wanted, stack))
    if step.kind.pair_effect is None:
        return facts
    return (
        _apply_step_to_links(facts, step, wanted)
        if wanted.node_pair_links
        else _apply_steps_to_volumes(facts, [step], wanted)
    )


def facts_after_steps(
    facts: ClusterFacts, steps: Iterable[Step], wanted: Mapping[str, WantedResource], stack: LayerStack | None
) -> ClusterFacts:
    """The facts after one step and the next. Steps of single volumes share the work of taking their resource apart."""

    def resource_if_volume_step(step: Step) -> str:
        return (
            step.resource
            if step.volume is not None and step.kind.effect is None and not wanted[step.resource].node_pair_links
            else ""
        )

    for resource, some in groupby(steps, resource_if_volume_step):
        if resource:
            facts = _apply_steps_to_volumes(facts, some, wanted[resource])
            continue
        for step in some:
            facts = facts_after_step(facts, step, wanted.get(step.resource), stack)
    return facts


def _apply_steps_to_volumes(facts: ClusterFacts, steps: Iterable[Step], wanted: WantedResource) -> ClusterFacts:
    """Each step changes every volume, or the one that it is about."""
    views = dict(zip(volume_numbers(facts, wanted.name) or (None,), facts_per_volume(facts, wanted.name), strict=True))
    for step in steps:
        for number in views.keys() if step.volume is None else views.keys() & {step.volume}:
            views[number] = _apply_step_to_pair(views[number], step, wanted)
    return merge_per_volume_facts(tuple(views.values()), wanted.name)


def _apply_step_to_pair(facts: ClusterFacts, step: Step, wanted: WantedResource) -> ClusterFacts:
    """The two sides of one volume after a step."""
    node, peer_node = facts.node(step.node), facts.node(next(name for name in wanted.nodes if name != step.node))
    side, before = node.side(wanted.name), peer_node.side(wanted.name)
    side, peer = step.kind.pair_effect(side, before, wanted) if step.kind.pair_effect else (side, before)
    facts = facts.with_node(node.with_side(wanted.name, side))
    if peer is before or not peer_node.has_resource(wanted.name):  # it may be off
        return facts
    return facts.with_node(peer_node.with_side(wanted.name, peer))


def _apply_step_to_links(facts: ClusterFacts, step: Step, wanted: WantedResource) -> ClusterFacts:
    """The step changes every link of its node, or the one that it is about."""
    before = facts
    for link in wanted.node_pair_links:
        if step.node in link.nodes and step.peer in ("", link.peer_of(step.node)):
            facts = merge_node_pair_facts_back(
                facts, _apply_step_to_pair(facts_narrowed_to_node_pair(before, link), step, link), link
            )
    return facts


def _side_after_handshake(side: ResourceOnNode, peer: ResourceOnNode, pair: Pair, at: int) -> ResourceOnNode:
    source = pair.predicted_handshake.source
    if source is None and pair.predicted_handshake.verdict in RESYNC_VERDICTS:
        source = 0  # chance decides, and it does not matter
    replication = {None: ReplicationState.ESTABLISHED, at: ReplicationState.SYNC_SOURCE}.get(
        source, ReplicationState.SYNC_TARGET
    )
    left = 0 if source is None and side.out_of_sync and only_activity_log_is_dirty(pair.sides) else side.out_of_sync
    return side.changed(
        connection=ConnectionState.CONNECTED,
        replication=replication,
        peer_role=peer.role,
        log=None,
        out_of_sync=left,
        running=expected_net_settings(side, pair.wanted),
        quorum=True,
        suspended=side.suspended and not is_primary_without_quorum(side),
        disk=_disk_state_after_handshake(side, source, at),
        peer_disk=_disk_state_after_handshake(peer, source, 1 - at),
    )


def _disk_state_after_handshake(side: ResourceOnNode, source: int | None, at: int) -> DiskState:
    """The disk of the side at index `at` once the two have met and `source` is copied from."""
    if source is not None and source != at:
        return DiskState.INCONSISTENT
    return DiskState.UP_TO_DATE if side.disk is DiskState.CONSISTENT else side.disk


def facts_after_event(facts: ClusterFacts, waiting: Waiting, wanted: WantedResource | None) -> ClusterFacts:
    """The facts an awaited event is expected to leave behind."""
    event = waiting.event
    if event == "claim_ends":
        return _after_running_steps_end(facts, waiting.nodes)
    if wanted is None:
        return with_layers(facts, waiting.nodes, [waiting.layer], Layer.DOWN if event == "stopped" else Layer.UP)
    if any(row.event == event for row in MACHINES["tie-breaker"]):
        for node in [facts.node(name) for name in waiting.nodes]:
            facts = facts.with_node(
                node.with_side(wanted.name, map_volumes(node.side(wanted.name), side_with_links_connected))
            )
        return facts
    link = next((one for one in wanted.node_pair_links if set(one.nodes) == set(waiting.nodes)), None)
    if link is not None:
        return merge_node_pair_facts_back(
            facts, _apply_event_to_pair(facts_narrowed_to_node_pair(facts, link), event, link), link
        )
    return merge_per_volume_facts(
        tuple([_apply_event_to_pair(view, event, wanted) for view in facts_per_volume(facts, wanted.name)]), wanted.name
    )


def _apply_event_to_pair(facts: ClusterFacts, event: str, wanted: WantedResource) -> ClusterFacts:
    """The two sides of one volume after it."""
    pair = worst_pair(facts, wanted, RunLedger())
    one, other = pair.sides
    if event == "solved":
        sides = _after_split_brain_resolved(facts, pair)
    elif event in MEETING_EVENTS:
        sides = (_side_after_handshake(one, other, pair, 0), _side_after_handshake(other, one, pair, 1))
    else:
        good = one if one.disk is DiskState.UP_TO_DATE else other
        sides = (
            as_up_to_date(one, good.identifiers).changed(replication=ReplicationState.ESTABLISHED),
            as_up_to_date(other, good.identifiers).changed(replication=ReplicationState.ESTABLISHED),
        )
    for side in sides:
        facts = facts.with_node(facts.node(side.node).with_side(wanted.name, side))
    return facts


def _after_split_brain_resolved(facts: ClusterFacts, pair: Pair) -> tuple[ResourceOnNode, ResourceOnNode]:
    """The side with the record's name on it becomes the target of a resync, and takes the other's identifiers with
    it."""
    name = pair.wanted.name
    records = (facts.node(side.node).recovery_record(name) for side in pair.sides)
    victim = next(record.consent.victim for record in records if record is not None)
    found = []
    for side, peer in (pair.sides, pair.sides[::-1]):
        lost = side.node == victim
        found.append(
            side.changed(
                connection=ConnectionState.CONNECTED,
                peer_role=peer.role,
                running=expected_net_settings(side, pair.wanted),
                replication=ReplicationState.SYNC_TARGET if lost else ReplicationState.SYNC_SOURCE,
                disk=DiskState.INCONSISTENT if lost else side.disk,
                peer_disk=peer.disk if lost else DiskState.INCONSISTENT,
                identifiers=peer.identifiers if lost else side.identifiers,
            )
        )
    return found[0], found[1]


def _after_running_steps_end(facts: ClusterFacts, nodes: tuple[str, ...]) -> ClusterFacts:
    """Nothing is running there any more; what it did is for the next look to say."""
    for name in nodes:
        node = facts.node(name)
        facts = facts.with_node(evolve(node, claims=tuple(evolve(claim, running=False) for claim in node.claims)))
    return facts


def side_with_links_connected(side: ResourceOnNode) -> ResourceOnNode:
    """The side once it is connected to the others."""
    for one in side.connections:
        side = side.changed_towards(one.peer, connection=ConnectionState.CONNECTED) if one.peer else side
    return side
