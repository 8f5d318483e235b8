"""A DRBD resource on one node, in DRBD's own terms: a role, volumes and connections. Sizes are KiB, as DRBD counts."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from functools import cache, cached_property
from typing import Any

from attrs import field, fields, frozen

from states.model.change import Change
from states.model.connection_log import ConnectionLog, DisconnectReason
from states.model.fast_evolve import evolve
from states.model.generation_identifiers import Identifiers
from states.model.running_config import DeviceGrowth, KernelSettings
from states.model.sizes import NO_ROOM_SEEN, Room
from states.model.state_enums import (
    ConnectionState,
    DiskContents,
    DiskRecord,
    DiskState,
    Layer,
    MetadataState,
    ReplicationState,
    Role,
)

Settings = tuple[tuple[str, str], ...]
"""Pairs of option name and value, sorted by name: hashable, comparable, printable."""

DISK_STATES_WORST_FIRST = (
    DiskState.FAILED,
    DiskState.DETACHING,
    DiskState.DISKLESS,
    DiskState.UNKNOWN,
    DiskState.ATTACHING,
    DiskState.NEGOTIATING,
    DiskState.INCONSISTENT,
    DiskState.OUTDATED,
    DiskState.CONSISTENT,
    DiskState.UP_TO_DATE,
)


@frozen
class DefinitionFact:
    """How a node's own drbdadm defines a resource, beside what cluster.toml says of it.

    `state`: Down: there is none; Up: it will do; Failed: `detail` says what differs. `place`: the file and line it is
    written at. `rule`: the rule that this definition breaks, "" if none, with what was `seen` and the `remedy`. `old`,
    `new`: the text of its file, and the one that would replace it. `changes`: what that does, if the file is as
    `orchestrate` wrote it. `up` replaces no other file.
    """

    state: Layer
    detail: str = ""
    place: str = ""
    rule: str = ""
    seen: str = ""
    remedy: str = ""
    old: str = field(default="", repr=False)
    new: str = field(default="", repr=False)
    changes: tuple[Change, ...] = ()
    written_for_84: bool = False  # `orchestrate` wrote the file, for DRBD 8.4
    lacks_address: bool = False  # the file may be right, but no interface of the node has the address that it names


@frozen
class Connection:
    """The connection to one peer."""

    peer: str = ""  # its name; "" for the only peer with a disk
    state: ConnectionState = ConnectionState.UNKNOWN
    peer_role: Role = Role.UNKNOWN
    node_id: int = -1
    client: bool = False  # DRBD says that the peer has no disk, and wants none
    votes_only: bool = False  # the peer is not one of the pair, and only counts for the quorum


@frozen
class PeerDevice:
    """What a volume has for one peer."""

    peer: str = ""  # as in `Connection`
    replication: ReplicationState = ReplicationState.UNKNOWN
    peer_disk: DiskState = DiskState.UNKNOWN
    out_of_sync: int | None = None
    identifiers: Identifiers | None = None  # None if unread, or if something has happened since they were read
    forgotten: int = 0  # KiB that may differ although DRBD marks them no more
    trouble: DisconnectReason | None = None  # why the two have parted, by the kernel's log
    log: ConnectionLog | None = None  # when and how, by the same log


@frozen
class DrbdVolume:
    """One DRBD device, with the disk below it and what stands on it."""

    number: int = 0
    configured: bool | None = None  # the kernel knows it; None if that could not be seen
    disk: DiskState = DiskState.UNKNOWN
    peer_devices: tuple[PeerDevice, ...] = (PeerDevice(),)  # the first is that of the resource's first connection
    size: int | None = None
    quorum: bool = True  # False if DRBD wants one, and does not have it
    stalled_at: int | None = None  # KiB out of sync at which DRBD said that its resync has not advanced for minutes
    resync_rate: int | None = field(default=None, eq=False)  # KiB per second, as DRBD has measured it lately
    growth: DeviceGrowth | None = None  # why blocks are marked, if the device has grown since they were last copied
    room: Room = NO_ROOM_SEEN  # sizes below and above the device
    users: tuple[str, ...] = ()  # what stands on the device, and mounts of that
    ordinary: str = ""  # kind and place of a mounted file system that one node at a time may use
    block_bytes: int | None = None  # the smallest write of what is mounted; read only with `accept_mixed_sectors`
    alone_since: int | None = None  # the generation after which it served while the other node was off

    # the backing disk
    backing_size: int | None = None
    activating: bool = False  # it does not exist, and LVM is still activating volumes, as it does after a boot
    sector_bytes: int | None = None  # the smallest unit that it reads or writes
    metadata: MetadataState = MetadataState.UNKNOWN
    metadata_of: str = ""  # "8.4" or "9", if the node has the other DRBD, which cannot read it
    metadata_on: str = ""  # the device that has the metadata, if that is not the disk
    named_in: str = field(default="", eq=False)  # FILE:LINE on the node that names the disk; "" if cluster.toml does
    bitmaps: tuple[tuple[str, int], ...] = ()  # the identifier for each of several peers, while DRBD is down
    grown: bool = False  # it was enlarged while DRBD was down, and its metadata is where it used to end
    old_end_unread: bool = False  # the same, but that place could not be read
    contents: DiskContents = DiskContents.UNKNOWN
    signature: str = ""
    blank_head: bool | None = None  # it begins with zeros; read only while DRBD does not have a disk with used metadata
    has_signature: bool | None = None  # of a file system or the like; read with `blank_head`
    record: DiskRecord = DiskRecord.NO_DOUBT
    samples: str = ""  # checksums that a step has just taken of it, for the other node
    holders: tuple[str, ...] = ()
    elsewhere: str = ""  # another DRBD device that has the disk, and then the volume between the two, if any
    touched: bool = False  # by the node's record, somebody had the disk while DRBD had not
    mounted_behind: bool = False  # and mounted what is on it
    let_go: bool = False  # somebody has said on the node that nothing is needed of what was written then

    @property
    def backing_mounts(self) -> list[str]:
        """Where the disk itself is mounted, without DRBD."""
        return [one.removeprefix("mount:") for one in self.holders if one.startswith("mount:")]

    def peer_device(self, peer: str) -> PeerDevice:
        """Return the peer device for a peer. If it was not seen, all its facts are unknown."""
        return next((one for one in self.peer_devices if one.peer == peer), None) or PeerDevice(peer)


def _worst_first(volumes: tuple[DrbdVolume, ...]) -> tuple[DrbdVolume, ...]:
    return volumes if len(volumes) == 1 else tuple(sorted(volumes, key=_health_rank))


def _health_rank(volume: DrbdVolume) -> tuple[bool, int, int, bool, int, int]:
    theirs = volume.peer_devices[0]
    return (
        volume.configured is not None,
        DISK_STATES_WORST_FIRST.index(volume.disk),
        DISK_STATES_WORST_FIRST.index(theirs.peer_disk),
        theirs.replication in (ReplicationState.ESTABLISHED, ReplicationState.OFF),
        -(theirs.out_of_sync or 0),
        volume.number,
    )


@frozen
class ResourceOnNode:
    """One resource on one node. The manual calls it a side.

    The worst volume comes first, and so does the connection to the other node of the pair. Properties such as `disk`
    and `peer_disk` are short for these two, so a resource is never in a better state than one of its volumes.
    """

    node: str
    role: Role = Role.UNKNOWN
    volumes: tuple[DrbdVolume, ...] = field(default=(DrbdVolume(),), converter=_worst_first)
    connections: tuple[Connection, ...] = (Connection(),)
    suspended: bool = False
    on_no_quorum: str = ""  # what becomes of writes without a quorum; "" if DRBD asks for none
    in_force: KernelSettings | None = None  # the settings in the kernel; None if they were not seen
    running: Settings = ()  # those of the live connection; empty if there is none
    filed: Settings = ()  # those in the node's definition, which its next `drbdadm connect` uses
    due: Settings = ()  # those that it should have: of cluster.toml, else of the definition; empty without a definition
    defined: DefinitionFact | None = None
    is_on_failing_disk: bool = field(default=False, repr=False)  # only in the facts that people see

    def changed(self, **facts: Any) -> ResourceOnNode:
        """A copy with other values for fields of its own, of each volume, of the first connection and of its peer
        devices. `connection` names that connection's `state`. Raises KeyError for a name that none of them has."""
        parts: tuple[dict[str, Any], ...] = {}, {}, {}, {}
        own, of_volume, of_connection, of_device = parts
        places = _places_of_facts()
        for name, value in facts.items():
            part, called = places[name]
            parts[part][called] = value
        if of_connection:
            own["connections"] = (evolve(self.connections[0], **of_connection), *self.connections[1:])
        if of_volume or of_device:
            own["volumes"] = tuple([_changed_volume(one, of_volume, of_device) for one in self.volumes])
        return evolve(self, **own)

    # -- volumes -------------------------------------------------------------------------------------------------------

    @property
    def volume(self) -> DrbdVolume:
        """The volume in the worst state."""
        return self.volumes[0]

    @property
    def has_several_volumes(self) -> bool:
        return len(self.volumes) > 1

    @property
    def each(self) -> tuple[ResourceOnNode, ...]:
        """The resource with one volume at a time, in the order of their numbers."""
        return (self,) if len(self.volumes) == 1 else self._each_of_several

    @cached_property
    def _each_of_several(self) -> tuple[ResourceOnNode, ...]:
        return tuple([evolve(self, volumes=(one,)) for one in sorted(self.volumes, key=lambda one: one.number)])

    def of_volume(self, number: int) -> ResourceOnNode:
        """The resource with only this volume. If the volume was not seen, all its facts are unknown."""
        found = next((one for one in self.each if one.volume.number == number), None)
        return found or ResourceOnNode(self.node, volumes=(DrbdVolume(number),), defined=self.defined)

    @property
    def configured(self) -> bool | None:
        return self.volumes[0].configured

    @property
    def disk(self) -> DiskState:
        return self.volumes[0].disk

    @property
    def disk_setting(self) -> str:
        """Where a person writes another backing disk for this side."""
        return (
            f"`disk` in {self.volume.named_in} on {self.node}"
            if self.volume.named_in
            else "`disk` or `disks` in cluster.toml"
        )

    @property
    def attached(self) -> bool:
        """Whether DRBD has a backing disk attached, whatever the state of its data."""
        return self.volumes[0].disk not in _NOT_ATTACHED

    @property
    def users(self) -> tuple[str, ...]:
        """What stands on any of its volumes."""
        return tuple(dict.fromkeys(user for one in self.each for user in one.volume.users))

    @property
    def shown(self) -> tuple[tuple[str, Identifiers | None], ...]:
        """The node and the identifiers that a consent is given on. With several volumes there is one entry for each,
        named NODE/NUMBER."""
        if not self.has_several_volumes:
            return ((self.node, self.identifiers),)
        return tuple((f"{self.node}/{one.volume.number}", one.identifiers) for one in self.each)

    # -- connections ---------------------------------------------------------------------------------------------------

    @property
    def peer(self) -> str:
        return self.connections[0].peer

    @property
    def connection(self) -> ConnectionState:
        return self.connections[0].state

    @property
    def peer_role(self) -> Role:
        return self.connections[0].peer_role

    @property
    def connected(self) -> bool:
        """Whether this side is connected to its peer."""
        return self.connections[0].state is ConnectionState.CONNECTED

    @property
    def trying(self) -> bool:
        """Whether the kernel is connected, or will connect by itself as soon as it can. Such a side counts as connected
        in every safety rule."""
        return self.connections[0].state not in _NOT_TRYING

    @property
    def tie(self) -> Connection | None:
        """The connection to a third node that votes."""
        return next((one for one in self.connections if one.votes_only), None) if len(self.connections) > 1 else None

    @property
    def several_peers(self) -> tuple[Connection, ...]:
        """All connections by the peers' names, if more than one peer has a disk. Else none."""
        return tuple(sorted(self.connections, key=lambda one: one.peer)) if self.connections[0].peer else ()

    def towards(self, nodes: Collection[str]) -> ResourceOnNode:
        """Return this side with its connection to one of these nodes first. The order stays if no connection has such a
        name."""
        if not self.connections[0].peer:
            if len(self.volumes) == 1 and not self.volumes[0].bitmaps:
                return self
            return evolve(self, volumes=tuple([_bitmap_for(one, nodes) for one in self.volumes]))
        peer = next((one.peer for one in self.several_peers if one.peer in nodes), self.peer)
        if peer == self.peer:
            return self
        return evolve(
            self,
            connections=tuple(sorted(self.connections, key=lambda one: (one.peer != peer, one.peer))),
            volumes=tuple([_peer_device_first(one, peer) for one in self.volumes]),
        )

    def connection_to(self, peer: str) -> Connection:
        """Return the connection to a peer. If none has that name, return the first one, because the only peer with a
        disk goes without its name."""
        return next((one for one in self.connections if one.peer == peer), self.connections[0])

    def changed_towards(self, peer: str, **facts: Any) -> ResourceOnNode:
        """Return a copy with other values for the connection to a peer and for its peer devices. See `changed` and
        `connection_to`."""
        places = _places_of_facts()
        if self.connections[0].peer == "":
            peer = self.connection_to(peer).peer
        of_connection, of_device = (
            {places[name][1]: value for name, value in facts.items() if places[name][0] == part} for part in (2, 3)
        )

        def changed_volume(volume: DrbdVolume) -> DrbdVolume:
            devices = [evolve(one, **of_device) if one.peer == peer else one for one in volume.peer_devices]
            return evolve(volume, peer_devices=tuple(devices))

        return evolve(
            self,
            connections=tuple([evolve(one, **of_connection) if one.peer == peer else one for one in self.connections]),
            volumes=tuple(map(changed_volume, self.volumes)),
        )

    def with_peers(self, peers: Iterable[tuple[Connection, PeerDevice]]) -> ResourceOnNode:
        """Return a copy with these connections in place of its own. Each volume gets the peer devices that come with
        them."""
        connections, devices = zip(*peers, strict=True)
        return self.changed(peer_devices=devices, connections=connections)

    def with_tie(self, tie: Connection | None) -> ResourceOnNode:
        """Return a copy with this connection to a tie-breaker, or with none."""
        others = [one for one in self.connections if not one.votes_only]
        return evolve(self, connections=(*others, *([] if tie is None else [evolve(tie, votes_only=True)])))

    def without_further_peers(self) -> ResourceOnNode:
        """Return a copy with only the first connection, and the connection to a tie-breaker."""
        if not self.peer:
            return self
        return evolve(
            self,
            connections=(
                Connection("", self.connection, self.peer_role),
                *(one for one in self.connections[1:] if one.votes_only),
            ),
            volumes=tuple([evolve(one, peer_devices=(evolve(one.peer_devices[0], peer=""),)) for one in self.volumes]),
        )

    # -- the worst volume's peer device --------------------------------------------------------------------------------

    @property
    def peer_device(self) -> PeerDevice:
        return self.volumes[0].peer_devices[0]

    @property
    def replication(self) -> ReplicationState:
        return self.volumes[0].peer_devices[0].replication

    @property
    def peer_disk(self) -> DiskState:
        return self.volumes[0].peer_devices[0].peer_disk

    @property
    def out_of_sync(self) -> int | None:
        return self.volumes[0].peer_devices[0].out_of_sync

    @property
    def identifiers(self) -> Identifiers | None:
        return self.volumes[0].peer_devices[0].identifiers

    @property
    def stalled(self) -> bool:
        """Whether DRBD reported its resync as stalled, and nothing was copied since."""
        return self.volume.stalled_at is not None and self.volume.stalled_at == self.out_of_sync


_NOT_ATTACHED = (DiskState.DISKLESS, DiskState.UNKNOWN, DiskState.FAILED, DiskState.DETACHING)
_NOT_TRYING = (
    ConnectionState.MISSING,
    ConnectionState.STAND_ALONE,
    ConnectionState.UNKNOWN,
    ConnectionState.DISCONNECTING,
)


def join_volumes(sides: tuple[ResourceOnNode, ...]) -> ResourceOnNode:
    """Put a resource together again that `ResourceOnNode.each` has taken apart. Role and connections are as the worst
    volume has them; a volume that the kernel does not have yet will use those of the others."""
    if len(sides) == 1:
        return sides[0]
    worst = min(sides, key=lambda one: _health_rank(one.volume))
    if worst.configured is False:
        worst = next((one for one in sides if one.configured), worst)
    return evolve(worst, volumes=tuple([one.volume for one in sides]))


@cache
def _places_of_facts() -> dict[str, tuple[int, str]]:
    """For each name that `changed` takes: the number of the class that has the field, and its name there."""
    kinds = (ResourceOnNode, DrbdVolume, Connection, PeerDevice)
    places = {one.name: (part, one.name) for part, kind in enumerate(kinds) for one in fields(kind)}
    del places["peer"]  # a connection and its peer devices keep their common name
    places["connection"] = places.pop("state")
    return places


def _changed_volume(volume: DrbdVolume, own: dict[str, Any], of_device: dict[str, Any]) -> DrbdVolume:
    if not of_device:
        return evolve(volume, **own)
    devices = volume.peer_devices
    return evolve(volume, peer_devices=(evolve(devices[0], **of_device), *devices[1:]), **own)


def _peer_device_first(volume: DrbdVolume, peer: str) -> DrbdVolume:
    devices = sorted(volume.peer_devices, key=lambda one: (one.peer != peer, one.peer))
    return evolve(volume, peer_devices=tuple(devices))


def _bitmap_for(volume: DrbdVolume, nodes: Collection[str]) -> DrbdVolume:
    """A disk that DRBD does not have, with the identifiers that it would show to one of these nodes."""
    known = volume.peer_devices[0].identifiers
    if known is None or not volume.bitmaps or volume.disk not in _NOT_ATTACHED:
        return volume
    bitmap = next((number for peer, number in volume.bitmaps if peer in nodes), known.bitmap)
    return _changed_volume(volume, {}, {"identifiers": evolve(known, bitmap=bitmap)})
