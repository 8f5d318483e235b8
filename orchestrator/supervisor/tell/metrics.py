"""Turns the newest picture of every cluster into Prometheus metrics.

Metrics with the same meaning have the names, labels and units of drbd-reactor's prometheus plugin (its
doc/prometheus.md, 1.11), plus `cluster` and `node`, because that plugin runs on every node. The others begin with
`orchestrate_`. A value that is not known has no sample. A state of drbd-reactor's has a sample for each possible
value, 1 or 0. Ours has one for the current value only, because 500 clusters would otherwise need a page of 18 MB.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import Enum

import anyio
from attrs import define, field, frozen

from orchestrator import __version__
from orchestrator.config import Config
from orchestrator.supervisor.tell.exposition import Family, of_this_process, page
from orchestrator.supervisor.tell.times import Times
from states.alarm import Alarm, Severity
from states.facts import NodeFacts, Side
from states.vocabulary import ConnectionState, DiskState, Layer, Node, Resource
from states.watch.picture import MachineSeen, Picture
from states.watch.progress import Progress

KIB = 1024
UNWATCHED = 660.0
"""Seconds for which a cluster may be without a picture: twice the default of `look_every`, and a minute."""
PAIR = ("cluster", "name")
ON = ("cluster", "node")
DEVICE = (*ON, "name", "volume", "minor")
LINK = (*ON, "name", "conn_name", "peer_node_id")

GAUGES: dict[str, tuple[str, tuple[str, ...]]] = {
    # name                              what it says                                                           labels
    "drbd_version": ("Version of the kernel module", (*ON, "kmod")),
    "drbd_resource_resources": ("Number of resources", ON),
    "drbd_resource_role": ("Role of the resource", (*ON, "name", "drbd_resource_role")),
    "drbd_resource_suspended": ("1 if its IO is suspended", (*ON, "name")),
    "drbd_connection_state": ("State of the connection", (*LINK, "drbd_connection_state")),
    "drbd_peerdevice_outofsync_bytes": ("Bytes out of sync, as this side counts them", (*LINK, "volume")),
    "drbd_device_state": ("State of the disk", (*DEVICE, "drbd_device_state")),
    "drbd_device_unintentionaldiskless": ("1 if the device has lost its disk", DEVICE),
    "drbd_device_size_bytes": ("Size of the device", DEVICE),
    "orchestrate_build_info": ("Version of orchestrate", ("version",)),
    "orchestrate_supervised": ("1 while the cluster is watched", ("cluster",)),
    "orchestrate_standing_by": ("1 while this supervisor waits for another one to end", ("cluster",)),
    "orchestrate_picture_timestamp_seconds": ("When these values were read", ("cluster",)),
    "orchestrate_working": ("1 while a repair or another command runs", ("cluster",)),
    "orchestrate_node_state": ("State of the node", (*ON, "state")),
    "orchestrate_node_maintenance": ("1 in maintenance", ON),
    "orchestrate_node_load1": ("Load average, 1 minute", ON),
    "orchestrate_node_load5": ("Load average, 5 minutes", ON),
    "orchestrate_node_load15": ("Load average, 15 minutes", ON),
    "orchestrate_node_cores": ("Processor cores", ON),
    "orchestrate_node_smb_sessions": ("Open SMB sessions", ON),
    "orchestrate_resource_state": ("State of the resource", (*PAIR, "state")),
    "orchestrate_resource_state_since_timestamp_seconds": ("Since when the resource is in this state", PAIR),
    "orchestrate_layer_state": ("State of the layer", (*ON, "layer", "state")),
    "orchestrate_layer_state_since_timestamp_seconds": ("Since when the layer is in this state", (*ON, "layer")),
    "orchestrate_resync_left_bytes": ("Bytes that a resync still has to copy", PAIR),
    "orchestrate_resync_done_ratio": ("Part of the resync that is done, 0 to 1", PAIR),
    "orchestrate_resync_rate_bytes_per_second": ("Speed of the resync", PAIR),
    "orchestrate_resync_eta_seconds": ("Seconds until the resync ends, at this speed", PAIR),
    "orchestrate_resync_still_seconds": ("Seconds without progress of the resync", PAIR),
    "orchestrate_verify_timestamp_seconds": ("When the last verify was complete", PAIR),
    "orchestrate_verify_different_blocks": ("Blocks of 4 KiB that differed in that verify", PAIR),
    "orchestrate_alarms": ("Number of raised alarms", ("cluster", "severity")),
    "orchestrate_alarm": ("1 for each raised alarm", ("cluster", "alarm", "about", "severity")),
}
COUNTERS: dict[str, str] = {
    # `Picture.counts` by name; each is exported as orchestrate_NAME_total{cluster}. A name not listed has only its name for a help text.
    "lines": "Lines received from the nodes",
    "events": "Events of DRBD",
    "logged": "Relevant lines of kernel log and journal",
    "gaps": "Connections to a node that broke",
    "overflows": "Times that more lines came than could be read",
    "looks": "Full looks at a node",
    "glances": "Times that only the counters were read",
    "moves": "Changes of state",
    "surprises": "Changes that are not in the state tables",
    "alerts_delivered": "Messages with alerts that were delivered",
    "alerts_failures": "Failed attempts to deliver alerts",
    "alerts_dropped": "Alerts dropped because too many waited",
    "names_updates": "Updates of the published names",
    "names_failures": "Failed updates of the names",
}


class Families:
    """Collects samples by family, because the text format wants each family in one place."""

    def __init__(self) -> None:
        self._found = {name: Family(name, text, labels) for name, (text, labels) in GAUGES.items()}

    def set(self, name: str, value: float, *labels: str) -> None:
        """One sample of a gauge. KeyError for one that is not in GAUGES."""
        self._found[name].add(value, *labels)

    def states(self, name: str, now: Enum, *labels: str) -> None:
        """Add a sample for every possible state in DRBD's words: 1 for the current one. MISSING is not one of
        DRBD's."""
        for one in type(now):
            if one is not ConnectionState.MISSING:
                self.set(name, one is now, *labels, one.value)

    def count(self, name: str, value: float, cluster: str) -> None:
        """One sample of a total."""
        full = f"orchestrate_{name}_total"
        if full not in self._found:
            self._found[full] = Family(full, COUNTERS.get(name, name.replace("_", " ")), ("cluster",), "counter")
        self.set(full, value, cluster)

    def __iter__(self) -> Iterator[Family]:
        return iter(self._found.values())


@frozen
class Shown:
    """A picture, with DRBD's minors by resource, node and volume, and the age in seconds at which it counts as too old."""

    picture: Picture
    minors: dict[tuple[str, str, int], int]
    patience: float
    config: Config
    times: Times


@define(eq=False)
class Board:
    """The newest picture of every cluster of this process, None for one that is not watched now. Each cluster's `Metrics` writes to it."""

    shown: dict[str, Shown | None] = field(factory=dict)
    changes: int = 0
    unwatched: dict[str, Alarm] = field(factory=dict)
    """Why clusters are not watched although they should be. They need not be in `shown`."""
    standing_by: dict[str, str] = field(factory=dict)
    """Clusters that another supervisor watches, and a sentence about that one."""
    _without: dict[str, float] = field(factory=dict)
    """Since when clusters have had no picture, as far as anybody asked: seconds since the epoch."""
    _news: anyio.Event | None = None

    def show(self, cluster: str, shown: Shown | None) -> None:
        """The newest picture of a cluster."""
        self.shown[cluster] = shown
        if shown is not None:
            self._without.pop(cluster, None)
        self._tell()

    def show_unwatched(self, alarms: dict[str, Alarm]) -> None:
        """All clusters that are not watched although they should be."""
        self.unwatched = alarms
        self._tell()

    @property
    def clusters(self) -> dict[str, Shown | None]:
        """Every cluster, also those whose file cannot be read."""
        return dict.fromkeys(self.unwatched) | self.shown

    def drop(self, cluster: str) -> None:
        """A cluster has left, perhaps only until it is tried again."""
        self.shown.pop(cluster, None)
        self._tell()

    def forget(self, cluster: str) -> None:
        """A cluster is not to be watched any more, or from now on with another configuration."""
        self.drop(cluster)
        self._without.pop(cluster, None)

    def _tell(self) -> None:
        self.changes += 1
        if self._news is not None:
            self._news.set()
            self._news = None

    async def changed(self, seen: int) -> None:
        """Wait until there were more than `seen` changes."""
        while self.changes == seen:
            if self._news is None:
                self._news = anyio.Event()
            await self._news.wait()

    def text(self) -> bytes:
        """All metrics in Prometheus's text format. Call it in a thread, because it takes a while with hundreds of
        clusters."""
        families = Families()
        families.set("orchestrate_build_info", 1, __version__)
        for name, shown in self.clusters.items():
            families.set("orchestrate_supervised", shown is not None, name)
            families.set("orchestrate_standing_by", name in self.standing_by, name)
            alarm = self.unwatched.get(name)
            if alarm is not None:
                families.set("orchestrate_alarm", 1, name, alarm.name, alarm.about, alarm.severity.value)
            if shown is not None:
                fill(families, shown)
        return page((*families, *of_this_process()))

    def stuck(self, now: float) -> list[str]:
        """Messages about clusters without a new picture. `now`: seconds since the epoch."""
        found = []
        for name, shown in sorted(self.shown.items()):
            if name in self.standing_by:
                self._without.pop(name, None)
                continue
            since, patience = (self._without.setdefault(name, now), UNWATCHED) if shown is None else (shown.picture.at, shown.patience)
            if now - since > patience:
                found.append(f"{name}: no new picture for {now - since:.0f} s")
        return found

    def unready(self) -> list[str]:
        """Messages about nodes that cannot be seen, and are neither known to be off nor in maintenance."""
        found = []
        for name, shown in sorted(self.clusters.items()):
            if shown is None:
                why = f"not watched: {self.unwatched[name].evidence}" if name in self.unwatched else self.standing_by.get(name)
                found.append(f"{name}: {why or 'no picture yet'}")
                continue
            facts, maintenance = shown.picture.facts, shown.picture.maintenance
            found += [f"{name}: {node.name} is not seen: {node.why or 'no look yet'}" for node in facts.nodes
                      if not node.reachable and node.name not in facts.off | maintenance]
        return found


class Metrics:
    """A listener that puts one cluster's pictures on the board, and removes them at the end."""

    def __init__(self, board: Board, config: Config) -> None:
        self._board = board
        self._cluster = config.cluster.name
        self._minors = {(name, node, volume.number): volume.minor for name in config.resource for node in config.storage
                        for volume in config.place(name, node).volumes}
        self._patience = 2 * config.supervise.look_every + 60.0
        self._config = config
        self._times = Times()
        board.show(self._cluster, board.shown.get(self._cluster))

    def picture(self, picture: Picture) -> None:
        """See Listener."""
        self._times.see(picture)
        self._board.show(self._cluster, Shown(picture, self._minors, self._patience, self._config, self._times))

    async def run(self) -> None:
        """See Listener."""
        try:
            await anyio.sleep_forever()
        finally:
            self._board.drop(self._cluster)


# -- a picture as samples ----------------------------------------------------------------------------------------------

def fill(families: Families, shown: Shown) -> None:
    """Add all samples of one picture."""
    picture = shown.picture
    families.set("orchestrate_picture_timestamp_seconds", picture.at, picture.cluster)
    families.set("orchestrate_working", bool(picture.doing), picture.cluster)
    for node in picture.facts.nodes:
        _node(families, picture, node)
        if node.reachable:
            _drbd(families, shown, node)
    for machine in picture.machines:
        _machine(families, picture, machine)
    for load in picture.loads:
        on = (picture.cluster, load.node)
        for name, value in zip(("load1", "load5", "load15"), load.averages, strict=True):
            families.set(f"orchestrate_node_{name}", value, *on)
        families.set("orchestrate_node_cores", load.cores, *on)
        if load.sessions is not None:
            families.set("orchestrate_node_smb_sessions", load.sessions, *on)
    for resource, progress in picture.progress:
        _resync(families, progress, picture.cluster, resource)
    for found in picture.verified:
        families.set("orchestrate_verify_timestamp_seconds", found.at, picture.cluster, found.resource)
        families.set("orchestrate_verify_different_blocks", found.blocks, picture.cluster, found.resource)
    for severity in Severity:
        families.set("orchestrate_alarms", sum(one.severity is severity for one in picture.alarms), picture.cluster, severity.value)
    for alarm in {one.key: one for one in picture.alarms}.values():
        families.set("orchestrate_alarm", 1, picture.cluster, alarm.name, alarm.about, alarm.severity.value)
    for name, total in picture.counts.items():
        families.count(name, total, picture.cluster)


def _node(families: Families, picture: Picture, node: NodeFacts) -> None:
    state = picture.state(node.name)
    seen = state if isinstance(state, Node) else node.state
    families.set("orchestrate_node_state", 1, picture.cluster, node.name, seen.value)
    families.set("orchestrate_node_maintenance", node.name in picture.maintenance, picture.cluster, node.name)


def _machine(families: Families, picture: Picture, machine: MachineSeen) -> None:
    if isinstance(machine.state, Resource):
        families.set("orchestrate_resource_state", 1, picture.cluster, machine.name, machine.state.value)
        families.set("orchestrate_resource_state_since_timestamp_seconds", machine.since, picture.cluster, machine.name)
    elif isinstance(machine.state, Layer):
        layer, _, node = machine.name.rpartition(" on ")
        families.set("orchestrate_layer_state", 1, picture.cluster, node, layer, machine.state.value)
        families.set("orchestrate_layer_state_since_timestamp_seconds", machine.since, picture.cluster, node, layer)


def _resync(families: Families, progress: Progress, *labels: str) -> None:
    families.set("orchestrate_resync_left_bytes", progress.left * KIB, *labels)
    families.set("orchestrate_resync_done_ratio", progress.percent / 100, *labels)
    if progress.rate is not None:
        families.set("orchestrate_resync_rate_bytes_per_second", progress.rate * KIB, *labels)
    if progress.eta is not None:
        families.set("orchestrate_resync_eta_seconds", progress.eta, *labels)
    if progress.samples:
        families.set("orchestrate_resync_still_seconds", progress.still_for(progress.samples[-1][0]), *labels)


def _drbd(families: Families, shown: Shown, node: NodeFacts) -> None:
    on = (shown.picture.cluster, node.name)
    if node.version:
        families.set("drbd_version", 1, *on, node.version)
    configured = [(name, side) for name, side in node.sides if side.configured]
    families.set("drbd_resource_resources", len(configured), *on)
    for name, side in configured:
        _side(families, shown, side, (*on, name))


def _side(families: Families, shown: Shown, side: Side, on: tuple[str, ...]) -> None:
    _, node, name = on
    families.states("drbd_resource_role", side.role, *on)
    families.set("drbd_resource_suspended", side.suspended, *on)
    for one in side.each:
        device = (*on, str(one.volume), str(shown.minors.get((name, node, one.volume), 0)))
        families.states("drbd_device_state", one.disk, *device)
        families.set("drbd_device_unintentionaldiskless", one.disk is DiskState.DISKLESS, *device)
        if one.size is not None:
            families.set("drbd_device_size_bytes", one.size * KIB, *device)
    wanted = next((one for one in shown.picture.goal.resources if one.name == name), None)
    for number, peer in enumerate(wanted.nodes if wanted is not None else ()):
        towards = side.towards((peer,))
        if peer == node or towards.connection is ConnectionState.MISSING:
            continue
        link = (*on, peer, str(number))
        families.states("drbd_connection_state", towards.connection, *link)
        for one in towards.each:
            if one.out_of_sync is not None:
                families.set("drbd_peerdevice_outofsync_bytes", one.out_of_sync * KIB, *link, str(one.volume))
