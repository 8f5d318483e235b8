"""What each step and each awaited event is expected to change. Only plans believe this; the engine believes looks."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from itertools import groupby

from states.handshake import HandshakeVerdict
from states.machines import room, tie_breaker, upgrade
from states.machines.quorum import is_primary_without_quorum
from states.machines.resource import worst_pair
from states.machines.resource_pair import Pair, only_activity_log_is_dirty
from states.machines.witness import ROUND_ACTIONS
from states.model.connection_log import ConnectionLog
from states.model.copy_age import last_shared_generation
from states.model.discard_consent import RecoveryRecord
from states.model.facts import ClusterFacts, LayerFact, NodeFacts, OperationClaimFact
from states.model.fast_evolve import evolve
from states.model.generation_identifiers import JUST_CREATED, Identifiers, MetadataFlag
from states.model.goal import RunLedger, Step, Waiting, WantedResource
from states.model.per_volume_facts import facts_per_volume, map_volumes, merge_per_volume_facts, volume_numbers
from states.model.profiles import LayerStack, layer_spec_by_name
from states.model.resource_on_node import ResourceOnNode, Settings, join_volumes
from states.model.state_enums import ConnectionState, DiskState, Layer, MetadataState, Node, ReplicationState, Role
from states.model.step_kinds import Action
from states.model.three_copies_as_pairs import facts_narrowed_to_node_pair, merge_node_pair_facts_back
from states.model.witness import RoundOutcome
from states.planning.adjust_running_settings import facts_after_settings_step
from states.planning.drbd_upgrade import facts_after_upgrade_step
from states.planning.growth import facts_after_growth_step
from states.planning.installation_steps import facts_after_installation_step
from states.planning.service_leftovers import facts_after_service_record
from states.planning.tie_breaker import side_after_tie_breaker_step, side_with_links_connected
from states.planning.witness_rounds import facts_after_round_step

RESYNC_VERDICTS = frozenset(
    {HandshakeVerdict.BITMAP_SYNC, HandshakeVerdict.FULL_SYNC, HandshakeVerdict.REVERTED, HandshakeVerdict.SPLIT_AUTO}
)
UP_TO_DATE_FLAGS = frozenset({MetadataFlag.CONSISTENT, MetadataFlag.WAS_UP_TO_DATE})
PLACEHOLDER_UUID = 0x1111_1111_1111_1110
"""Stands for "a new identifier" in expectations: only its being equal or not to another matters."""
SIZE_LAYER_REVEALED_BY = {"active": "extended", "mount": "grown"}
"""A layer of a file system that, once it is up, lets another be seen."""


def _after_create_metadata(
    side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource
) -> tuple[ResourceOnNode, ResourceOnNode]:
    fresh = Identifiers(JUST_CREATED, 0, (0, 0), frozenset())
    return side.changed(metadata=MetadataState.VALID, identifiers=fresh), peer


def _after_attach(
    side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource
) -> tuple[ResourceOnNode, ResourceOnNode]:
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
        metadata=MetadataState.VALID,
    ), peer


def _after_connect(
    side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource
) -> tuple[ResourceOnNode, ResourceOnNode]:
    link = ConnectionLog(parted_at=side.peer_device.log.parted_at) if side.peer_device.log is not None else None
    return side.changed(
        connection=ConnectionState.CONNECTING,
        running=_expected_net_settings(side, wanted),
        trouble=None,
        log=link,
    ), peer


def _after_force_primary(
    side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource
) -> tuple[ResourceOnNode, ResourceOnNode]:
    if side.disk is DiskState.UP_TO_DATE:  # another volume of the resource is the new one
        return _after_promote(side, peer, wanted) if wanted.primaries else (side, peer)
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


def _after_clear_bitmap(
    side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource
) -> tuple[ResourceOnNode, ResourceOnNode]:
    ids = Identifiers(PLACEHOLDER_UUID, 0, (0, 0), frozenset({MetadataFlag.CONSISTENT, MetadataFlag.WAS_UP_TO_DATE}))
    return _as_up_to_date(side, ids), _as_up_to_date(peer, ids)


def _as_up_to_date(side: ResourceOnNode, ids: Identifiers | None) -> ResourceOnNode:
    good = ids if ids is None else evolve(ids, flags=ids.flags | UP_TO_DATE_FLAGS)
    return side.changed(disk=DiskState.UP_TO_DATE, peer_disk=DiskState.UP_TO_DATE, identifiers=good, out_of_sync=0)


def _with_peer_role(peer: ResourceOnNode, role: Role) -> ResourceOnNode:
    """Tell the connected peer of the change."""
    return peer.changed(peer_role=role) if peer.connected else peer


def _after_promote(
    side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource
) -> tuple[ResourceOnNode, ResourceOnNode]:
    return evolve(side, role=Role.PRIMARY), _with_peer_role(peer, Role.PRIMARY)


def _after_recording_disk_use(
    side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource
) -> tuple[ResourceOnNode, ResourceOnNode]:
    return side.changed(
        touched=True, mounted_behind=any(holder.startswith("mount:") for holder in side.volume.holders)
    ), peer


def _after_backing_disk_release(
    side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource
) -> tuple[ResourceOnNode, ResourceOnNode]:
    return side.changed(holders=(), touched=True), peer


def _after_invalidate(
    side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource
) -> tuple[ResourceOnNode, ResourceOnNode]:
    ids = side.identifiers
    full = ids if ids is None else evolve(ids, flags=frozenset({MetadataFlag.FULL_SYNC}))
    return side.changed(touched=False, mounted_behind=False, identifiers=full), peer


def _after_promote_alone(
    side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource
) -> tuple[ResourceOnNode, ResourceOnNode]:
    return _after_recording_lone_primary(side.changed(role=Role.PRIMARY, disk=DiskState.UP_TO_DATE), peer, wanted)


def _after_recording_lone_primary(
    side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource
) -> tuple[ResourceOnNode, ResourceOnNode]:
    return side.changed(alone_since=last_shared_generation(side.identifiers) if side.identifiers else None), peer


def _after_outdate(
    side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource
) -> tuple[ResourceOnNode, ResourceOnNode]:
    ids = side.identifiers and evolve(side.identifiers, flags=side.identifiers.flags - {MetadataFlag.WAS_UP_TO_DATE})
    return side.changed(disk=DiskState.OUTDATED if side.attached else side.disk, identifiers=ids), peer


def _after_demote(
    side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource
) -> tuple[ResourceOnNode, ResourceOnNode]:
    ids = side.identifiers  # the mark of a Primary goes with the role: what is left of it would be that of a crash
    calm = (
        ids
        if ids is None
        else evolve(
            ids, current=ids.current & ~1, flags=ids.flags - {MetadataFlag.PRIMARY, MetadataFlag.UNCLEAN_PRIMARY}
        )
    )
    return side.changed(role=Role.SECONDARY, identifiers=calm, ordinary=""), _with_peer_role(peer, Role.SECONDARY)


def _after_take_down(
    side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource
) -> tuple[ResourceOnNode, ResourceOnNode]:
    alone = (
        peer.changed(connection=ConnectionState.CONNECTING, replication=ReplicationState.OFF)
        if peer.connected
        else peer
    )
    return _as_unconfigured(side), alone


def _as_unconfigured(side: ResourceOnNode) -> ResourceOnNode:
    """DRBD does not know the resource; its disk is as it was."""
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


def _after_discard_connect(
    side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource
) -> tuple[ResourceOnNode, ResourceOnNode]:
    return side.changed(
        connection=ConnectionState.CONNECTING, running=_expected_net_settings(side, wanted), trouble=None
    ), peer


def _leave_sides_unchanged(
    side: ResourceOnNode, peer: ResourceOnNode, wanted: WantedResource
) -> tuple[ResourceOnNode, ResourceOnNode]:
    """Something was written down, or saved elsewhere."""
    return side, peer


EFFECTS: dict[
    Action, Callable[[ResourceOnNode, ResourceOnNode, WantedResource], tuple[ResourceOnNode, ResourceOnNode]]
] = {
    Action.CREATE_METADATA: _after_create_metadata,
    Action.ADD_METADATA: _after_create_metadata,
    Action.ATTACH: _after_attach,
    Action.CONNECT: _after_connect,
    Action.FORCE_PRIMARY: _after_force_primary,
    Action.CLEAR_BITMAP: _after_clear_bitmap,
    Action.PROMOTE: _after_promote,
    Action.PROMOTE_ALONE: _after_promote_alone,
    Action.NOTE_USE: _after_recording_disk_use,
    Action.RELEASE: _after_backing_disk_release,
    Action.DISTRUST: _after_invalidate,
    Action.DEMOTE: _after_demote,
    Action.TAKE_DOWN: _after_take_down,
    Action.RECORD_CONSENT: _leave_sides_unchanged,
    Action.SAVE: _leave_sides_unchanged,
    Action.RECORD_ARCHIVE: _leave_sides_unchanged,
    Action.DISCARD: _after_discard_connect,
    Action.FORGET: _leave_sides_unchanged,
    Action.VERIFY: _leave_sides_unchanged,
    Action.FENCE_PEER: _leave_sides_unchanged,
    Action.ASK_WITNESS: _leave_sides_unchanged,
    Action.OUTDATE: _after_outdate,
    Action.NOTE_ALONE: _after_recording_lone_primary,
    # of the survivor, who has it done; the victim is looked at when it is back
    Action.POWER_CYCLE: _leave_sides_unchanged,
}


def facts_after_step(
    facts: ClusterFacts, step: Step, wanted: WantedResource | None, stack: LayerStack | None = None
) -> ClusterFacts:
    """The facts one step is expected to leave behind. `wanted`: the step's resource, None for the stack's own."""
    if step.record is not None:
        return facts_after_service_record(facts, step)
    if step.do.kind.installs:
        return facts_after_installation_step(facts, step)
    if step.do in upgrade.ACTIONS:
        return facts_after_upgrade_step(facts, step)
    if step.do in ROUND_ACTIONS:
        return facts_after_round_step(facts, step)
    if step.do in (Action.GIVE_TICKET, Action.ASK_POWER, Action.SHUT_OUT):
        return facts.with_node(_after_node_record_update(facts.node(step.node), step))
    if (step.do is Action.FENCE_PEER and facts.node(step.says).reachable) or (
        step.do is Action.ASK_WITNESS and step.forced
    ):
        return _after_running_node_is_fenced(
            facts.with_node(_after_node_record_update(facts.node(step.node), step)), step
        )
    if step.do in (Action.ADJUST, Action.LEAVE_ADDRESS, Action.NOTE_GUARDS, Action.COPY_GROWTH) and wanted is not None:
        return facts_after_settings_step(facts, step, wanted)
    if step.do in room.ACTIONS - {Action.ADD_METADATA} and wanted is not None:
        return facts_after_growth_step(facts, step, wanted)
    return _apply_layer_or_drbd_step(facts, step, wanted, stack)


def _apply_layer_or_drbd_step(
    facts: ClusterFacts, step: Step, wanted: WantedResource | None, stack: LayerStack | None
) -> ClusterFacts:
    node = facts.node(step.node)
    if step.do in (Action.START_LAYER, Action.STOP_LAYER):
        state = Layer.UP if step.do is Action.START_LAYER else Layer.DOWN
        facts = _infer_size_layer_state(_infer_gfs2_layer_state(facts, step), step)
        lacking = [
            node.name
            for node in facts.nodes
            if layer_spec_by_name(step.layer).joint and node.layer(step.layer).state is Layer.DOWN
        ]
        for name in (step.node, *lacking):  # what one does for all is seen by all
            facts = facts.with_node(facts.node(name).with_layer(LayerFact(step.layer, state, "as expected")))
        return _after_config_written(facts, step, wanted) if step.layer == "config" and wanted is not None else facts
    if wanted is None:
        raise ValueError(f"{step.key}: no resource is wanted for it")
    if step.do in (Action.PROMOTE, Action.PROMOTE_ALONE, Action.FORCE_PRIMARY) and stack is not None:
        node = _assume_layers_up_after_promote(node, step, stack)
    if step.do is Action.RELEASE and stack is not None:
        for placed in stack.layers_on_resource(step.resource):
            if placed.resource == step.resource and placed.spec.name == "active":
                node = node.with_layer(LayerFact(placed.name, Layer.DOWN, "as expected"))
    if step.do in (Action.RECORD_CONSENT, Action.RECORD_ARCHIVE, Action.FORGET, Action.FENCE_PEER, Action.ASK_WITNESS):
        node = _after_node_record_update(node, step)

    if step.do in (Action.PAUSE_MANAGER, Action.RESUME_MANAGER):
        return ClusterFacts(tuple([_after_manager_pause_or_resume(one, step) for one in facts.nodes]))
    if step.do in (Action.TIE, Action.UNTIE):
        return facts.with_node(
            node.with_side(
                wanted.name,
                map_volumes(node.side(wanted.name), lambda one: side_after_tie_breaker_step(one, step, wanted)),
            )
        )
    if step.do is Action.DISCARD:
        node = evolve(
            node,
            claims=(
                *node.claims,
                OperationClaimFact(f"expected-{step.says}", step.do.value, step.resource, 0, running=False),
            ),
        )
    return (
        _apply_step_to_links(facts.with_node(node), step, wanted)
        if wanted.node_pair_links
        else _apply_steps_to_volumes(facts.with_node(node), [step], wanted)
    )


def facts_after_steps(
    facts: ClusterFacts, steps: Iterable[Step], wanted: Mapping[str, WantedResource], stack: LayerStack | None
) -> ClusterFacts:
    """The facts after one step and the next. Steps of single volumes share the work of taking their resource apart."""

    def resource_if_volume_step(step: Step) -> str:
        return (
            step.resource
            if step.volume is not None
            and step.do not in (Action.RELEASE, *room.ACTIONS, *upgrade.ACTIONS)
            and not wanted[step.resource].node_pair_links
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
    before = peer_node.side(wanted.name)
    side, peer = EFFECTS[step.do](node.side(wanted.name), before, wanted)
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


def _after_config_written(facts: ClusterFacts, step: Step, wanted: WantedResource) -> ClusterFacts:
    """What is written into its file, a connection that is there runs at once."""
    node = facts.node(step.node)
    side = node.side(wanted.name)
    running = _expected_net_settings(side, wanted) if side.running else ()
    written = join_volumes(tuple([evolve(one, defined=None, running=running) for one in side.each]))
    return facts.with_node(node.with_side(wanted.name, written))


def _expected_net_settings(side: ResourceOnNode, wanted: WantedResource) -> Settings:
    """What its connection will run: its definition, as far as cluster.toml does not say otherwise."""
    return side.due or wanted.net


def facts_after_power_cycle(facts: ClusterFacts, name: str) -> ClusterFacts:
    """The facts a node leaves behind that was switched off and on: what ran is down, DRBD is not loaded, its disks and
    files are there."""
    node = facts.node(name)
    for fact in node.layers:
        node = node.with_layer(LayerFact(fact.name, _layer_state_after_boot(fact), "as expected after a boot"))
    facts = facts.with_node(evolve(node, boot_id="another", fencing=()))
    for resource, side in facts.node(name).sides:
        facts = facts.with_node(
            facts.node(name).with_side(resource, join_volumes(tuple([_as_unconfigured(one) for one in side.each])))
        )
    return facts


def _layer_state_after_boot(fact: LayerFact) -> Layer:
    """Files are kept; what was made once cannot be read before DRBD is up."""
    layer = layer_spec_by_name(fact.name)
    if layer.name == "module" or layer.stop:
        return Layer.DOWN
    return Layer.UNKNOWN if layer.once or layer.grows else fact.state


def _after_manager_pause_or_resume(node: NodeFacts, step: Step) -> NodeFacts:
    """What one node tells the resource's manager, the others know. Each has its own record of that."""
    paused = step.do is Action.PAUSE_MANAGER
    return evolve(
        node,
        managers=tuple(
            [
                evolve(fact, paused=paused, ours=paused if node.name == step.node else fact.ours)
                if fact.resource == step.resource
                else fact
                for fact in node.managers
            ]
        ),
    )


def _after_running_node_is_fenced(facts: ClusterFacts, step: Step) -> ClusterFacts:
    """The victim is gone, and DRBD on the other node has seen the connection end."""
    node, victim = facts.node(step.node), facts.node(step.says)
    lost = ConnectionLog(parted_at=node.uptime, saw_parting=True)

    def without_peer(side: ResourceOnNode) -> ResourceOnNode:
        apart = side.changed(connection=ConnectionState.CONNECTING, replication=ReplicationState.OFF, log=lost)
        return apart.changed(peer_role=Role.UNKNOWN, peer_disk=DiskState.UNKNOWN) if side.connected else side

    node = evolve(node, sides=tuple([(name, map_volumes(side, without_peer)) for name, side in node.sides]))
    return facts.with_node(node).with_node(NodeFacts(victim.name, Node.UNREACHABLE, victim.seen_at, "it was fenced"))


def _after_node_record_update(node: NodeFacts, step: Step) -> NodeFacts:
    """What is written down on the node: of a recovery, or no longer; a ticket; or that another one is off."""
    if step.do is Action.GIVE_TICKET:
        return evolve(node, tickets=tuple({**dict(node.tickets), step.resource: step.says}.items()))
    if step.do is Action.ASK_WITNESS:
        node = evolve(node, witness=evolve(node.witness, outcome=RoundOutcome.WON))
    if step.do in (Action.FENCE_PEER, Action.ASK_POWER, Action.ASK_WITNESS, Action.SHUT_OUT):
        return evolve(node, off=tuple(dict.fromkeys((*node.off, step.says))))
    others = tuple(record for record in node.recoveries if record.consent.resource != step.resource)
    return evolve(
        node,
        recoveries=others if step.do is Action.FORGET else (*others, RecoveryRecord.parse(step.resource, step.says)),
    )


def _infer_gfs2_layer_state(facts: ClusterFacts, step: Step) -> ClusterFacts:
    """A new volume is blank, for everybody; one that was there is expected to hold its file system, and can be read
    once active."""
    kind, _, name = step.layer.partition(" ")
    seen = {"lv": Layer.DOWN, "active": Layer.UP}.get(kind)
    layer = f"gfs2 {name}"
    if (
        seen is None
        or step.do is not Action.START_LAYER
        or any(node.layer(layer).state is Layer.DOWN for node in facts.nodes)
    ):
        return facts
    for node in facts.nodes if seen is Layer.DOWN else (facts.node(step.node),):
        if layer in node.layers.index_by_name and node.layer(layer).state is Layer.UNKNOWN:
            facts = facts.with_node(node.with_layer(LayerFact(layer, seen, "expected")))
    return facts


def _infer_size_layer_state(facts: ClusterFacts, step: Step) -> ClusterFacts:
    """What is active, or mounted, shows its size; it is expected to be the one another node shows, and else the one
    that is wanted."""
    kind, _, name = step.layer.partition(" ")
    layer = f"{SIZE_LAYER_REVEALED_BY.get(kind, '')} {name}"
    node = facts.node(step.node)
    if (
        step.do is not Action.START_LAYER
        or node.layer(layer).state is not Layer.UNKNOWN
        or layer not in node.layers.index_by_name
    ):
        return facts
    shown = {one.layer(layer).state for one in facts.nodes}
    state = Layer.DOWN if Layer.DOWN in shown and Layer.UP not in shown else Layer.UP
    return facts.with_node(node.with_layer(LayerFact(layer, state, "as expected")))


def _assume_layers_up_after_promote(node: NodeFacts, step: Step, stack: LayerStack) -> NodeFacts:
    """A device that becomes Primary can be read. What is made once and was not blank before is expected to be there."""
    for placed in stack.layers_on_resource(step.resource):
        if placed.resource == step.resource and placed.spec.once and node.layer(placed.name).state is Layer.UNKNOWN:
            node = node.with_layer(LayerFact(placed.name, Layer.UP, "expected: the device is not blank"))
    return node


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
        running=_expected_net_settings(side, pair.wanted),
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
        return _after_layer_start_or_stop(facts, waiting)
    if event == tie_breaker.FOUND.event:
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
    elif event.startswith(("peer_found", "peer_back")):
        sides = (_side_after_handshake(one, other, pair, 0), _side_after_handshake(other, one, pair, 1))
    else:
        good = one if one.disk is DiskState.UP_TO_DATE else other
        sides = (
            _as_up_to_date(one, good.identifiers).changed(replication=ReplicationState.ESTABLISHED),
            _as_up_to_date(other, good.identifiers).changed(replication=ReplicationState.ESTABLISHED),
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
                running=_expected_net_settings(side, pair.wanted),
                replication=ReplicationState.SYNC_TARGET if lost else ReplicationState.SYNC_SOURCE,
                disk=DiskState.INCONSISTENT if lost else side.disk,
                peer_disk=peer.disk if lost else DiskState.INCONSISTENT,
                identifiers=peer.identifiers if lost else side.identifiers,
            )
        )
    return found[0], found[1]


def _after_layer_start_or_stop(facts: ClusterFacts, waiting: Waiting) -> ClusterFacts:
    """What starts is up, what stops is down."""
    state = Layer.DOWN if waiting.event == "stopped" else Layer.UP
    for node in waiting.nodes:
        facts = facts.with_node(facts.node(node).with_layer(LayerFact(waiting.layer, state, "as expected")))
    return facts


def _after_running_steps_end(facts: ClusterFacts, nodes: tuple[str, ...]) -> ClusterFacts:
    """Nothing is running there any more; what it did is for the next look to say."""
    for name in nodes:
        node = facts.node(name)
        facts = facts.with_node(evolve(node, claims=tuple(evolve(claim, running=False) for claim in node.claims)))
    return facts
