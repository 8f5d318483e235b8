"""What the steps of DRBD and of layers are expected to change. Only plans believe this; the engine believes looks."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from itertools import product
from typing import Any

from attrs import frozen

from states.model.connection_log import ConnectionLog
from states.model.copy_age import last_shared_generation
from states.model.facts import ClusterFacts, LayerFact, NodeFacts
from states.model.fast_evolve import evolve
from states.model.generation_identifiers import JUST_CREATED, Identifiers, MetadataFlag
from states.model.goal import Step, WantedResource
from states.model.layer_names import layer_id
from states.model.per_volume_facts import map_volumes
from states.model.profiles import LayerStack, PlacedLayer, layer_spec_by_name
from states.model.resource_on_node import ResourceOnNode, Settings
from states.model.state_enums import (
    ConnectionState,
    DiskRecord,
    DiskState,
    Layer,
    MetadataState,
    ReplicationState,
    Role,
)
from states.model.step_definition import Sides


@frozen
class PlannedStep:
    """A step, and the facts before it. `wanted` has no nodes if the step is about no resource of cluster.toml."""

    facts: ClusterFacts
    step: Step
    wanted: WantedResource
    stack: LayerStack | None

    @property
    def node(self) -> NodeFacts:
        """The step's node."""
        return self.facts.node(self.step.node)

    @property
    def layers(self) -> list[PlacedLayer]:
        """The layers that belong to the step's resource."""
        above = self.stack.layers_on_resource(self.step.resource) if self.stack is not None else ()
        return [one for one in above if one.resource == self.step.resource]

    def with_node(self, **changes: Any) -> ClusterFacts:
        """The facts with these fields of the step's node changed."""
        return self.facts.with_node(evolve(self.node, **changes))

    def with_sides(self, change: Callable[[ResourceOnNode], ResourceOnNode], *nodes: str) -> ClusterFacts:
        """The facts with each volume changed that the step is about: on these nodes, or else on the step's own."""
        facts, step = self.facts, self.step
        for node in map(facts.node, nodes or (step.node,)):
            side = map_volumes(
                node.side(step.resource), lambda one: change(one) if step.volume in (None, one.volume.number) else one
            )
            facts = facts.with_node(node.with_side(step.resource, side))
        return facts


UP_TO_DATE_FLAGS = frozenset({MetadataFlag.CONSISTENT, MetadataFlag.WAS_UP_TO_DATE})
PLACEHOLDER_UUID = 0x1111_1111_1111_1110
"""Stands for "a new identifier" in expectations: only its being equal or not to another matters."""
SIZE_LAYER_REVEALED_BY = {"active": "extended", "mount": "grown"}
"""A layer of a file system that, once it is up, lets another be seen."""


def after_create_metadata(side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource) -> Sides:
    fresh = Identifiers(JUST_CREATED, 0, (0, 0), frozenset())
    return side.changed(metadata=MetadataState.VALID, identifiers=fresh), peer


def after_attach(side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource) -> Sides:
    flags = side.identifiers.flags if side.identifiers is not None else frozenset()
    return side.changed(
        configured=True,
        role=side.role if side.configured else Role.SECONDARY,
        disk=DiskState.UP_TO_DATE
        if MetadataFlag.WAS_UP_TO_DATE in flags
        else DiskState.OUTDATED
        if MetadataFlag.CONSISTENT in flags
        else DiskState.INCONSISTENT,
        connection=ConnectionState.MISSING if not side.trying else side.connection,
        replication=ReplicationState.OFF,
        out_of_sync=side.out_of_sync or 0,
        record=DiskRecord.NO_DOUBT,
        metadata=MetadataState.VALID,
    ), peer


def after_connect(side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource) -> Sides:
    link = ConnectionLog(parted_at=side.peer_device.log.parted_at) if side.peer_device.log is not None else None
    return side.changed(
        connection=ConnectionState.CONNECTING,
        running=expected_net_settings(side, wanted),
        trouble=None,
        log=link,
    ), peer


def after_force_primary(side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource) -> Sides:
    if side.disk is DiskState.UP_TO_DATE:  # another volume of the resource is the new one
        return after_promote(side, peer, wanted) if wanted.primaries else (side, peer)
    ids = Identifiers(PLACEHOLDER_UUID | 1, JUST_CREATED, (0, 0), UP_TO_DATE_FLAGS)
    role = Role.PRIMARY if wanted.primaries else Role.SECONDARY
    left = side.volume.size if side.volume.size is not None else side.volume.backing_size
    return (
        side.changed(
            role=role,
            disk=DiskState.UP_TO_DATE,
            peer_disk=DiskState.INCONSISTENT,
            replication=ReplicationState.SYNC_SOURCE,
            identifiers=ids,
            out_of_sync=left,
        ),
        peer.changed(
            replication=ReplicationState.SYNC_TARGET,
            peer_role=role,
            peer_disk=DiskState.UP_TO_DATE,
            identifiers=evolve(ids, bitmap=0, flags=frozenset()),
            out_of_sync=left,
        ),
    )


def after_clear_bitmap(side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource) -> Sides:
    ids = Identifiers(PLACEHOLDER_UUID, 0, (0, 0), frozenset({MetadataFlag.CONSISTENT, MetadataFlag.WAS_UP_TO_DATE}))
    return as_up_to_date(side, ids), as_up_to_date(peer, ids)


def as_up_to_date(side: ResourceOnNode, ids: Identifiers | None) -> ResourceOnNode:
    good = ids if ids is None else evolve(ids, flags=ids.flags | UP_TO_DATE_FLAGS)
    return side.changed(disk=DiskState.UP_TO_DATE, peer_disk=DiskState.UP_TO_DATE, identifiers=good, out_of_sync=0)


def _with_peer_role(peer: ResourceOnNode, role: Role) -> ResourceOnNode:
    """Tell the connected peer of the change."""
    return peer.changed(peer_role=role) if peer.connected else peer


def after_promote(side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource) -> Sides:
    return evolve(side, role=Role.PRIMARY), _with_peer_role(peer, Role.PRIMARY)


def after_recording_disk_use(side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource) -> Sides:
    return side.changed(touched=True, mounted_behind=bool(side.volume.backing_mounts)), peer


def after_backing_disk_release(side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource) -> Sides:
    return side.changed(holders=(), touched=True), peer


def after_taking_samples(side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource) -> Sides:
    return side.changed(samples="as expected"), peer


def after_comparing_samples(side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource) -> Sides:
    """Return the sides as expected after their samples are compared. The disk is expected to differ only if it has no
    signature, while the peer's has one or is in use."""
    differs = side.volume.has_signature is False and bool(peer.volume.users or peer.volume.has_signature)
    return side.changed(record=DiskRecord.DIFFERS if differs else DiskRecord.EQUAL), peer


def after_invalidate(side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource) -> Sides:
    ids = side.identifiers
    full = ids if ids is None else evolve(ids, flags=frozenset({MetadataFlag.FULL_SYNC}))
    return side.changed(touched=False, mounted_behind=False, identifiers=full, record=DiskRecord.NO_DOUBT), peer


def after_promote_alone(side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource) -> Sides:
    return after_recording_lone_primary(side.changed(role=Role.PRIMARY, disk=DiskState.UP_TO_DATE), peer, wanted)


def after_recording_lone_primary(side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource) -> Sides:
    return side.changed(alone_since=last_shared_generation(side.identifiers) if side.identifiers else None), peer


def after_outdate(side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource) -> Sides:
    ids = side.identifiers and evolve(side.identifiers, flags=side.identifiers.flags - {MetadataFlag.WAS_UP_TO_DATE})
    return side.changed(disk=DiskState.OUTDATED if side.attached else side.disk, identifiers=ids), peer


def after_demote(side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource) -> Sides:
    ids = side.identifiers  # the mark of a Primary goes with the role: what is left of it would be that of a crash
    calm = (
        ids
        if ids is None
        else evolve(
            ids, current=ids.current & ~1, flags=ids.flags - {MetadataFlag.PRIMARY, MetadataFlag.UNCLEAN_PRIMARY}
        )
    )
    return side.changed(role=Role.SECONDARY, identifiers=calm, ordinary=""), _with_peer_role(peer, Role.SECONDARY)


def after_take_down(side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource) -> Sides:
    alone = (
        peer.changed(connection=ConnectionState.CONNECTING, replication=ReplicationState.OFF)
        if peer.connected
        else peer
    )
    return as_unconfigured(side), alone


def as_unconfigured(side: ResourceOnNode) -> ResourceOnNode:
    """Return the side as it is when DRBD does not know the resource. Its disk stays as it was."""
    return ResourceOnNode(side.node).changed(
        configured=False,
        disk=DiskState.DISKLESS,
        role=Role.SECONDARY,
        connection=ConnectionState.MISSING,
        replication=ReplicationState.OFF,
        metadata=MetadataState.VALID,
        identifiers=side.identifiers,
        contents=side.volume.contents,
        backing_size=side.volume.backing_size,
        filed=side.filed,
        due=side.due,
        defined=side.defined,
        number=side.volume.number,
        alone_since=side.volume.alone_since,
        room=side.volume.room,
    )


def expected_net_settings(side: ResourceOnNode, wanted: WantedResource) -> Settings:
    """Return the settings that the side's connection will run: those of its definition, unless cluster.toml says
    otherwise. A supervisor's look compares no definitions, and only the nodes may know the secret and the checksum."""
    if side.due:
        return side.due
    chosen = {name: value for name, value in side.filed if name in ("shared-secret", "cram-hmac-alg", "verify-alg")}
    return tuple(sorted((chosen | dict(wanted.net)).items())) if chosen else wanted.net


def with_layers(
    facts: ClusterFacts, nodes: Iterable[str], layers: Iterable[str], state: Layer, detail: str = "as expected"
) -> ClusterFacts:
    """The facts with these layers in this state on these nodes."""
    for node, layer in product(nodes, layers):
        seen = facts.node(node)
        program = seen.layer(layer).program
        restarted = program and evolve(program, running=program.installed)
        facts = facts.with_node(seen.with_layer(LayerFact(layer, state, detail, program=restarted)))
    return facts


def _with_revealed_layers(facts: ClusterFacts, step: Step) -> ClusterFacts:
    """Return the facts with the expected states of layers that can be read once the step's layer has started. A new
    volume is blank, for every node; one that was there is expected to hold its file system. A size is expected to be
    the one that another node shows, and else the wanted one."""

    def unread_on(layer: str, *nodes: NodeFacts) -> list[str]:
        return [
            one.name for one in nodes if layer in one.layers.index_by_name and one.layer(layer).state is Layer.UNKNOWN
        ]

    (kind, name), own = layer_id(step.layer), facts.node(step.node)
    files, size = f"gfs2 {name}", f"{SIZE_LAYER_REVEALED_BY.get(kind, '')} {name}"
    if kind in ("lv", "active") and not any(node.layer(files).state is Layer.DOWN for node in facts.nodes):
        nodes, state = (facts.nodes, Layer.DOWN) if kind == "lv" else ((own,), Layer.UP)
        facts = with_layers(facts, unread_on(files, *nodes), [files], state, "expected")
    shown = {one.layer(size).state for one in facts.nodes}
    return with_layers(
        facts, unread_on(size, own), [size], Layer.DOWN if Layer.DOWN in shown and Layer.UP not in shown else Layer.UP
    )


def after_layer_start(planned: PlannedStep) -> ClusterFacts:
    facts, step = planned.facts, planned.step
    if step.layer == "config" and step.resource:  # a connection that is there runs at once what is written
        side = planned.node.side(step.resource)
        running = expected_net_settings(side, planned.wanted) if side.running else ()
        facts = planned.with_sides(lambda one: evolve(one, defined=None, running=running))
    return with_layer_state(facts if step.resource else _with_revealed_layers(facts, step), step, Layer.UP)


def with_layer_state(facts: ClusterFacts, step: Step, state: Layer) -> ClusterFacts:
    """Return the facts with the step's layer in this state. A layer that one node sets up for all changes on all
    nodes."""
    lacking = (
        node.name
        for node in facts.nodes
        if layer_spec_by_name(step.layer).joint and node.layer(step.layer).state is Layer.DOWN
    )
    return with_layers(facts, (step.node, *lacking), [step.layer], state)


def layers_after_promote(planned: PlannedStep) -> ClusterFacts:
    """Return the facts with the layers that can be read once the device is Primary. A layer that is made once, and was
    not seen blank before, is expected to be there."""
    unread = (
        one.name for one in planned.layers if one.spec.once and planned.node.layer(one.name).state is Layer.UNKNOWN
    )
    return with_layers(planned.facts, [planned.step.node], unread, Layer.UP, "expected: the device is not blank")


def layers_after_release(planned: PlannedStep) -> ClusterFacts:
    return with_layers(
        planned.facts,
        [planned.step.node],
        (one.name for one in planned.layers if one.spec.name == "active"),
        Layer.DOWN,
    )


def with_new_generation(side: ResourceOnNode) -> ResourceOnNode:
    """Return the side with a new current identifier. The value does not matter, as long as it differs from the old
    one."""
    ids = side.identifiers
    return side.changed(identifiers=ids and evolve(ids, current=ids.current ^ 0x10, bitmap=ids.current))
