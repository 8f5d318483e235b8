"""Turns the newest snapshot of every cluster into Prometheus metrics.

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
from orchestrator.supervisor.listeners.first_seen_times import FirstSeenTimes
from orchestrator.supervisor.listeners.prometheus_format import MetricFamily, process_metrics, render_families
from orchestrator.supervisor.listeners.recent_history import RecentHistory
from states.health.last_tests import last_drill
from states.health.take_over_readiness import TakeOver, TakeOverReadiness
from states.model.facts import NodeFacts
from states.model.problem import Problem, Severity
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import ConnectionState, DiskState, Layer, Node, Resource
from states.planning.repair.plan import RepairPolicies
from states.watch.cluster_snapshot import ClusterSnapshot, StateMachineStatus
from states.watch.resync_stall import ResyncProgress

KIB = 1024
NO_SNAPSHOT_SECONDS = 660.0
"""Seconds for which a cluster may be without a snapshot: twice the default of `look_every`, and a minute."""
RESOURCE_LABELS = ("cluster", "name")
NODE_LABELS = ("cluster", "node")
DEVICE_LABELS = (*NODE_LABELS, "name", "volume", "minor")
CONNECTION_LABELS = (*NODE_LABELS, "name", "conn_name", "peer_node_id")
DISK_LABELS = (*NODE_LABELS, "disk")

GAUGES: dict[str, tuple[str, tuple[str, ...]]] = {
    # name                              what it says                                                           labels
    "drbd_version": ("Version of the kernel module", (*NODE_LABELS, "kmod")),
    "drbd_resource_resources": ("Number of resources", NODE_LABELS),
    "drbd_resource_role": ("Role of the resource", (*NODE_LABELS, "name", "drbd_resource_role")),
    "drbd_resource_suspended": ("1 if its IO is suspended", (*NODE_LABELS, "name")),
    "drbd_connection_state": ("State of the connection", (*CONNECTION_LABELS, "drbd_connection_state")),
    "drbd_peerdevice_outofsync_bytes": ("Bytes out of sync, as this side counts them", (*CONNECTION_LABELS, "volume")),
    "drbd_device_state": ("State of the disk", (*DEVICE_LABELS, "drbd_device_state")),
    "drbd_device_unintentionaldiskless": ("1 if the device has lost its disk", DEVICE_LABELS),
    "drbd_device_size_bytes": ("Size of the device", DEVICE_LABELS),
    "orchestrate_build_info": ("Version of orchestrate", ("version",)),
    "orchestrate_supervised": ("1 while the cluster is watched", ("cluster",)),
    "orchestrate_standing_by": ("1 while this supervisor waits for another one to end", ("cluster",)),
    "orchestrate_picture_timestamp_seconds": ("When these values were read", ("cluster",)),
    "orchestrate_working": ("1 while a repair or another command runs", ("cluster",)),
    "orchestrate_node_state": ("State of the node", (*NODE_LABELS, "state")),
    "orchestrate_node_maintenance": ("1 in maintenance", NODE_LABELS),
    "orchestrate_node_load1": ("Load average, 1 minute", NODE_LABELS),
    "orchestrate_node_load5": ("Load average, 5 minutes", NODE_LABELS),
    "orchestrate_node_load15": ("Load average, 15 minutes", NODE_LABELS),
    "orchestrate_node_cores": ("Processor cores", NODE_LABELS),
    "orchestrate_node_smb_sessions": ("Open SMB sessions", NODE_LABELS),
    "orchestrate_resource_state": ("State of the resource", (*RESOURCE_LABELS, "state")),
    "orchestrate_resource_state_since_timestamp_seconds": ("Since when the resource is in this state", RESOURCE_LABELS),
    "orchestrate_layer_state": ("State of the layer", (*NODE_LABELS, "layer", "state")),
    "orchestrate_layer_state_since_timestamp_seconds": (
        "Since when the layer is in this state",
        (*NODE_LABELS, "layer"),
    ),
    "orchestrate_resync_left_bytes": ("Bytes that a resync still has to copy", RESOURCE_LABELS),
    "orchestrate_resync_done_ratio": ("Part of the resync that is done, 0 to 1", RESOURCE_LABELS),
    "orchestrate_resync_rate_bytes_per_second": ("Speed of the resync", RESOURCE_LABELS),
    "orchestrate_resync_eta_seconds": ("Seconds until the resync ends, at this speed", RESOURCE_LABELS),
    "orchestrate_resync_still_seconds": ("Seconds without progress of the resync", RESOURCE_LABELS),
    "orchestrate_verify_timestamp_seconds": ("When the last verify was complete", RESOURCE_LABELS),
    "orchestrate_verify_different_blocks": ("Blocks of 4 KiB that differed in that verify", RESOURCE_LABELS),
    "orchestrate_take_over_ready": ("1 if the other node would take over by itself", ("cluster",)),
    "orchestrate_drill_timestamp_seconds": ("When the last drill began", ("cluster", "result")),
    "orchestrate_last_success_timestamp_seconds": (
        "When the last `version`, `backup` or `trial-restore` succeeded",
        ("cluster", "work"),
    ),
    "orchestrate_disk_health": (
        "1 for each physical disk: `good`, `failing` or `unknown`",
        (*DISK_LABELS, "model", "serial", "health"),
    ),
    "orchestrate_disk_temperature_celsius": ("Temperature of the disk", DISK_LABELS),
    "orchestrate_disk_unreadable_sectors": ("Sectors that the disk cannot read", DISK_LABELS),
    "orchestrate_disk_replaced_sectors": ("Sectors that the disk has replaced", DISK_LABELS),
    "orchestrate_disk_uncorrected_errors": ("Errors that the disk could not correct", DISK_LABELS),
    "orchestrate_disk_wear_ratio": ("Part of an SSD's rated writes that is used", DISK_LABELS),
    "orchestrate_raid_missing_disks": ("Disks that an md array lacks", (*NODE_LABELS, "array")),
    "orchestrate_ups_on_battery": ("1 while the power has failed", ("cluster",)),
    "orchestrate_ups_charge_ratio": ("Charge of the UPS's battery, 0 to 1", ("cluster",)),
    "orchestrate_ups_runtime_seconds": ("For how long that battery would last", ("cluster",)),
    "orchestrate_alarms": ("Number of raised alarms", ("cluster", "severity")),
    "orchestrate_alarm": ("1 for each raised alarm", ("cluster", "alarm", "about", "severity")),
}
GAUGES_OF_FIGURES = {
    # a list in `ClusterSnapshot.figures`, and the key of the value in its rows, which also have the labels. "": always 1
    "orchestrate_disk_health": ("disks", ""),
    "orchestrate_disk_temperature_celsius": ("disks", "celsius"),
    "orchestrate_disk_unreadable_sectors": ("disks", "unreadable_sectors"),
    "orchestrate_disk_replaced_sectors": ("disks", "replaced_sectors"),
    "orchestrate_disk_uncorrected_errors": ("disks", "uncorrected_errors"),
    "orchestrate_disk_wear_ratio": ("disks", "wear"),
    "orchestrate_raid_missing_disks": ("arrays", "missing"),
    "orchestrate_ups_on_battery": ("ups", "on_battery"),
    "orchestrate_ups_charge_ratio": ("ups", "charge"),
    "orchestrate_ups_runtime_seconds": ("ups", "seconds_left"),
}
COUNTERS: dict[str, str] = {
    # `ClusterSnapshot.counts` by name; each is exported as orchestrate_NAME_total{cluster}. A name not listed has only
    # its name for a help text.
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


class MetricCollector:
    """Collects samples by family, because the text format wants each family in one place."""

    def __init__(self) -> None:
        self._found = {name: MetricFamily(name, text, labels) for name, (text, labels) in GAUGES.items()}

    def add_gauge_sample(self, name: str, value: float | None, *labels: str) -> None:
        """Add a sample of a gauge, unless its value is unknown. Raises KeyError for a name that is not in GAUGES."""
        if value is not None:
            self._found[name].add_sample(value, *labels)

    def add_state_samples(self, name: str, now: Enum, *labels: str) -> None:
        """Add a sample for every possible state in DRBD's words: 1 for the current one. MISSING is not one of
        DRBD's."""
        for one in type(now):
            if one is not ConnectionState.MISSING:
                self.add_gauge_sample(name, one is now, *labels, one.value)

    def add_counter_sample(self, name: str, value: float, cluster: str) -> None:
        """Add a sample of a counter."""
        full = f"orchestrate_{name}_total"
        if full not in self._found:
            self._found[full] = MetricFamily(full, COUNTERS.get(name, name.replace("_", " ")), ("cluster",), "counter")
        self.add_gauge_sample(full, value, cluster)

    def __iter__(self) -> Iterator[MetricFamily]:
        return iter(self._found.values())


@frozen
class PublishedSnapshot:
    """A snapshot, with DRBD's minors by resource, node and volume, and the age in seconds at which it counts as too
    old. `recent`: None where no supervisor records a history. `records`: how many it had then."""

    snapshot: ClusterSnapshot
    minors: dict[tuple[str, str, int], int]
    patience: float
    config: Config
    times: FirstSeenTimes
    recent: RecentHistory | None = None
    records: int = 0

    def readiness(self) -> TakeOverReadiness | None:
        """Whether the other node would take over."""
        section = self.config.supervise
        watched = self.recent is not None or any(node.watcher for node in self.snapshot.facts.nodes)
        policies = RepairPolicies(section.policy, section.resources, section.layers) if watched else None
        return self.snapshot.health.take_over(policies)


@define(eq=False)
class SnapshotBoard:
    """The newest snapshot of every cluster of this process, None for one that is not watched now. Each cluster's
    `MetricsListener` writes to it."""

    shown: dict[str, PublishedSnapshot | None] = field(factory=dict)
    changes: int = 0
    open_pages: int = 0
    unwatched: dict[str, Problem] = field(factory=dict)
    """Why clusters are not watched although they should be. They need not be in `shown`."""
    standing_by: dict[str, str] = field(factory=dict)
    """Clusters that another supervisor watches, and a sentence about that one."""
    histories: dict[str, RecentHistory] = field(factory=dict)
    """The recent history of each cluster that a supervisor of this process has watched."""
    _without: dict[str, float] = field(factory=dict)
    """Since when clusters have had no snapshot, as far as anybody asked: seconds since the epoch."""
    _news: anyio.Event | None = None

    def publish_snapshot(self, cluster: str, shown: PublishedSnapshot | None) -> None:
        """Store the newest snapshot of a cluster, and wake the tasks that wait for a change."""
        self.shown[cluster] = shown
        if shown is not None:
            self._without.pop(cluster, None)
        self._wake_waiters()

    def set_unwatched_alarms(self, alarms: dict[str, Problem]) -> None:
        """Replace the alarms of all clusters that are not watched although they should be."""
        self.unwatched = alarms
        self._wake_waiters()

    @property
    def all_clusters(self) -> dict[str, PublishedSnapshot | None]:
        """Every cluster, also those whose file cannot be read."""
        return dict.fromkeys(self.unwatched) | self.shown

    def remove_snapshot(self, cluster: str) -> None:
        """Remove a cluster from the board, perhaps only until it is tried again."""
        self.shown.pop(cluster, None)
        self._wake_waiters()

    def forget_cluster(self, cluster: str) -> None:
        """Remove a cluster and its history, because it is no longer watched or has a new configuration."""
        self.remove_snapshot(cluster)
        self.histories.pop(cluster, None)
        self._without.pop(cluster, None)

    def _wake_waiters(self) -> None:
        self.changes += 1
        if self._news is not None:
            self._news.set()
            self._news = None

    async def wait_for_change(self, seen: int) -> None:
        """Wait until there were more than `seen` changes."""
        while self.changes == seen:
            if self._news is None:
                self._news = anyio.Event()
            await self._news.wait()

    def prometheus_text(self) -> bytes:
        """All metrics in Prometheus's text format. Call it in a thread, because it takes a while with hundreds of
        clusters."""
        families = MetricCollector()
        families.add_gauge_sample("orchestrate_build_info", 1, __version__)
        for name, shown in self.all_clusters.items():
            families.add_gauge_sample("orchestrate_supervised", shown is not None, name)
            families.add_gauge_sample("orchestrate_standing_by", name in self.standing_by, name)
            alarm = self.unwatched.get(name)
            if alarm is not None:
                families.add_gauge_sample("orchestrate_alarm", 1, name, alarm.code, alarm.about, alarm.severity.value)
            if shown is not None:
                add_snapshot_samples(families, shown)
        return render_families((*families, *process_metrics()))

    def stale_snapshot_messages(self, now: float) -> list[str]:
        """Messages about clusters without a new snapshot. `now`: seconds since the epoch."""
        found = []
        for name, shown in sorted(self.shown.items()):
            if name in self.standing_by:
                self._without.pop(name, None)
                continue
            since, patience = (
                (self._without.setdefault(name, now), NO_SNAPSHOT_SECONDS)
                if shown is None
                else (shown.snapshot.at, shown.patience)
            )
            if now - since > patience:
                found.append(f"{name}: no new picture for {now - since:.0f} s")
        return found

    def not_ready_messages(self) -> list[str]:
        """Messages about nodes that cannot be seen, and are neither known to be off nor in maintenance."""
        found = []
        for name, shown in sorted(self.all_clusters.items()):
            if shown is None:
                why = (
                    f"not watched: {self.unwatched[name].evidence}"
                    if name in self.unwatched
                    else self.standing_by.get(name)
                )
                found.append(f"{name}: {why or 'no picture yet'}")
                continue
            facts, maintenance = shown.snapshot.facts, shown.snapshot.maintenance
            found += [
                f"{name}: {node.name} is not seen: {node.why or 'no look yet'}"
                for node in facts.nodes
                if not node.reachable and node.name not in facts.nodes_known_off | maintenance
            ]
        return found


class MetricsListener:
    """A listener that puts one cluster's snapshots on the board, and removes them at the end."""

    def __init__(self, board: SnapshotBoard, config: Config) -> None:
        self._board = board
        self._cluster = config.cluster.name
        self._minors = {
            (name, node, volume.number): volume.minor
            for name in config.resource
            for node in config.storage_nodes
            for volume in config.resource_placement(name, node).volumes
        }
        self._patience = 2 * config.supervise.look_every + 60.0
        self._config = config
        self._times = FirstSeenTimes()
        board.publish_snapshot(self._cluster, board.shown.get(self._cluster))

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """See SnapshotListener."""
        self._times.update_from_snapshot(snapshot)
        recent = self._board.histories.get(self._cluster)
        records = 0 if recent is None else len(recent.records)
        shown = PublishedSnapshot(snapshot, self._minors, self._patience, self._config, self._times, recent, records)
        self._board.publish_snapshot(self._cluster, shown)

    async def run(self) -> None:
        """See SnapshotListener."""
        try:
            await anyio.sleep_forever()
        finally:
            self._board.remove_snapshot(self._cluster)


# -- a snapshot as samples ----------------------------------------------------------------------------------------------


def add_snapshot_samples(families: MetricCollector, shown: PublishedSnapshot) -> None:
    """Add all samples of one snapshot."""
    snapshot = shown.snapshot
    families.add_gauge_sample("orchestrate_picture_timestamp_seconds", snapshot.at, snapshot.cluster)
    families.add_gauge_sample("orchestrate_working", bool(snapshot.doing), snapshot.cluster)
    for node in snapshot.facts.nodes:
        _add_node_samples(families, snapshot, node)
        if node.reachable:
            _add_node_drbd_samples(families, shown, node)
    for machine in snapshot.machines:
        _add_machine_state_samples(families, snapshot, machine)
    for load in snapshot.loads:
        on = (snapshot.cluster, load.node)
        for name, value in zip(("load1", "load5", "load15"), load.averages, strict=True):
            families.add_gauge_sample(f"orchestrate_node_{name}", value, *on)
        families.add_gauge_sample("orchestrate_node_cores", load.cores, *on)
        families.add_gauge_sample("orchestrate_node_smb_sessions", load.sessions, *on)
    for resource, progress in snapshot.progress:
        _add_resync_samples(families, progress, snapshot.cluster, resource)
    for found in snapshot.verified:
        families.add_gauge_sample("orchestrate_verify_timestamp_seconds", found.at, snapshot.cluster, found.resource)
        families.add_gauge_sample("orchestrate_verify_different_blocks", found.blocks, snapshot.cluster, found.resource)
    _add_readiness_samples(families, shown)
    _add_figure_samples(families, snapshot)
    for severity in Severity:
        families.add_gauge_sample(
            "orchestrate_alarms",
            sum(one.severity is severity for one in snapshot.alarms),
            snapshot.cluster,
            severity.value,
        )
    for alarm in {one.key: one for one in snapshot.alarms}.values():
        families.add_gauge_sample(
            "orchestrate_alarm", 1, snapshot.cluster, alarm.code, alarm.about, alarm.severity.value
        )
    for name, total in snapshot.counts.items():
        families.add_counter_sample(name, total, snapshot.cluster)


def _add_figure_samples(families: MetricCollector, snapshot: ClusterSnapshot) -> None:
    for name, (subject, key) in GAUGES_OF_FIGURES.items():
        for row in rows if isinstance(rows := snapshot.figures.get(subject), list) else ():
            labels = (row[label] for label in GAUGES[name][1][1:])
            families.add_gauge_sample(name, row[key] if key else 1, snapshot.cluster, *labels)


def _add_readiness_samples(families: MetricCollector, shown: PublishedSnapshot) -> None:
    snapshot = shown.snapshot
    if (readiness := shown.readiness()) is not None:
        families.add_gauge_sample(
            "orchestrate_take_over_ready", readiness.answer is TakeOver.AUTOMATIC, snapshot.cluster
        )
    if (drill := last_drill(snapshot.facts)) is not None:
        families.add_gauge_sample("orchestrate_drill_timestamp_seconds", drill.at, snapshot.cluster, drill.result.value)
    for work, at in snapshot.health.tests.successes:
        families.add_gauge_sample("orchestrate_last_success_timestamp_seconds", at, snapshot.cluster, work)


def _in_bytes(kib: float | None) -> float | None:
    return None if kib is None else kib * KIB


def _add_node_samples(families: MetricCollector, snapshot: ClusterSnapshot, node: NodeFacts) -> None:
    state = snapshot.state_of_machine(node.name)
    seen = state if isinstance(state, Node) else node.state
    families.add_gauge_sample("orchestrate_node_state", 1, snapshot.cluster, node.name, seen.value)
    families.add_gauge_sample(
        "orchestrate_node_maintenance", node.name in snapshot.maintenance, snapshot.cluster, node.name
    )


def _add_machine_state_samples(
    families: MetricCollector, snapshot: ClusterSnapshot, machine: StateMachineStatus
) -> None:
    if isinstance(machine.state, Resource):
        state = snapshot.state_of_machine(machine.name) or machine.state
        families.add_gauge_sample("orchestrate_resource_state", 1, snapshot.cluster, machine.name, state.value)
        families.add_gauge_sample(
            "orchestrate_resource_state_since_timestamp_seconds", machine.since, snapshot.cluster, machine.name
        )
    elif isinstance(machine.state, Layer):
        layer, _, node = machine.name.rpartition(" on ")
        families.add_gauge_sample("orchestrate_layer_state", 1, snapshot.cluster, node, layer, machine.state.value)
        families.add_gauge_sample(
            "orchestrate_layer_state_since_timestamp_seconds", machine.since, snapshot.cluster, node, layer
        )


def _add_resync_samples(families: MetricCollector, progress: ResyncProgress, *labels: str) -> None:
    families.add_gauge_sample("orchestrate_resync_left_bytes", _in_bytes(progress.left), *labels)
    families.add_gauge_sample("orchestrate_resync_done_ratio", progress.percent / 100, *labels)
    families.add_gauge_sample("orchestrate_resync_rate_bytes_per_second", _in_bytes(progress.rate), *labels)
    families.add_gauge_sample("orchestrate_resync_eta_seconds", progress.eta, *labels)
    if progress.samples:
        families.add_gauge_sample(
            "orchestrate_resync_still_seconds", progress.seconds_without_progress(progress.samples[-1][0]), *labels
        )


def _add_node_drbd_samples(families: MetricCollector, shown: PublishedSnapshot, node: NodeFacts) -> None:
    on = (shown.snapshot.cluster, node.name)
    if node.version:
        families.add_gauge_sample("drbd_version", 1, *on, node.version)
    configured = [(name, side) for name, side in node.sides if side.configured]
    families.add_gauge_sample("drbd_resource_resources", len(configured), *on)
    for name, side in configured:
        _add_resource_side_samples(families, shown, side, (*on, name))


def _add_resource_side_samples(
    families: MetricCollector, shown: PublishedSnapshot, side: ResourceOnNode, on: tuple[str, ...]
) -> None:
    _, node, name = on
    families.add_state_samples("drbd_resource_role", side.role, *on)
    families.add_gauge_sample("drbd_resource_suspended", side.suspended, *on)
    for one in side.each:
        device = (*on, str(one.volume.number), str(shown.minors.get((name, node, one.volume.number), 0)))
        families.add_state_samples("drbd_device_state", one.disk, *device)
        families.add_gauge_sample("drbd_device_unintentionaldiskless", one.disk is DiskState.DISKLESS, *device)
        families.add_gauge_sample("drbd_device_size_bytes", _in_bytes(one.volume.size), *device)
    wanted = shown.snapshot.goal.resources.find(name)
    for number, peer in enumerate(wanted.nodes if wanted is not None else ()):
        towards = side.towards((peer,))
        if peer == node or towards.connection is ConnectionState.MISSING:
            continue
        link = (*on, peer, str(number))
        families.add_state_samples("drbd_connection_state", towards.connection, *link)
        for one in towards.each:
            families.add_gauge_sample(
                "drbd_peerdevice_outofsync_bytes", _in_bytes(one.out_of_sync), *link, str(one.volume.number)
            )
