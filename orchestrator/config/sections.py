"""cluster.toml as frozen values. Everything is checked before any connection is made.

Raises ConfigError with one line: file, key, what was expected. Every key has a safe default or is required.
The docstrings of sections and keys are the manual (`key_descriptions`): after a change, run `make docs`.
"""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Protocol

from attrs import Factory, evolve, field, frozen

from orchestrator.config.resource_on_node import ResourcePlacement, VolumePlacement
from orchestrator.config.stack_sections import (
    CorosyncSection,
    FilesystemSection,
    NfsSection,
    SambaSection,
    lvm_size_in_bytes,
    server_name_from,
)
from orchestrator.config.supervise import SuperviseSection
from orchestrator.subjects.backup.section import BackupSection, FurtherBackupSection
from orchestrator.subjects.domain.section import DomainSection
from orchestrator.subjects.exports.section import ExportSection
from orchestrator.subjects.fencing.section import FenceSection
from orchestrator.subjects.preparation.section import PrepareSection
from orchestrator.subjects.quotas.section import QuotaSection
from orchestrator.subjects.service.section import ServiceSection, parts_in_start_order, service_layer_specs
from orchestrator.subjects.shares.section import ShareSection
from orchestrator.subjects.smart.section import SmartSection
from orchestrator.subjects.ups.section import UpsSection
from orchestrator.subjects.versions.section import VersionsSection
from orchestrator.subjects.witness.section import WitnessSection
from orchestrator.text.durations import SECONDS, TENTHS
from orchestrator.text.number_range import PORT, Range
from states.model.arbiter import BY_HAND, NO_ARBITER, Arbiter
from states.model.goal import Goal, WantedResource
from states.model.profiles import (
    ADDRESSES,
    FENCE_FILES_LAYER,
    NFS,
    SAMBA_LAYERS,
    SERVICE_PROFILE,
    SETTINGS_LAYER,
    STACKS,
    FileSystemSpec,
    LayerStack,
    PlacedLayer,
    assign_layers_to_nodes,
    with_file_server_rows,
)
from states.model.quorum import IO_ERROR
from states.model.running_config import ServiceRecord
from states.model.sizes import WantedSizes
from states.model.state_enums import Direction
from states.subjects.fencing.agents import AGENTS
from states.subjects.quorum.arbiter import QUORUM
from states.subjects.witness.arbiter import WITNESS

DLM_PORT, CTDB_PORT = 21064, 4379
"""Where the kernel's lock manager (fs/dlm/config.c) and ctdb (ctdb(7)) listen; neither is asked for another."""

FREEZE = "resource-and-stonith"
"""The value of DRBD's `fencing` with which a Primary confirms no write until a handler has dealt with its lost peer."""
DLM_CONF = "/etc/dlm/dlm.conf"

TOKEN_COEFFICIENT_MS = 650
"""Milliseconds."""


@frozen
class ClusterSection:
    """[cluster]: The cluster as a whole."""

    name: str
    """The cluster's name, different for each cluster that you manage from one machine. Values: letters a to z, digits,
    `_ . -`."""
    profile: str = "modern"
    """`rhcs`: [cman, clvmd, rgmanager](rhcs.md) of Fedora 14 and RHEL 6. Values: `"modern"`, `"rhcs"`."""
    accept_no_fencing: bool = False
    """Allows two Primaries without fencing, with a warning at every `up`. A lost link then becomes a split brain.
    Required for two Primaries without a `[filesystem.NAME]`. Values: boolean."""
    accept_leaking_kernel: bool = field(default=False, kw_only=True)
    """Allows a new GFS2 on [Linux 7.2 or 7.3](hazards.md#kernel-leaks), and an update or a reboot that takes a node
    there. Values: boolean."""
    journal: str = ""
    """The journal file. Empty: `$XDG_STATE_HOME/orchestrate/NAME/journal.jsonl`; without that variable, below
    `~/.local/state`. Values: path."""
    shared: str = ""
    """A file in the same folder with [settings that several clusters share](../guide/monitoring.md#shared-settings). A
    key in cluster.toml overrides the shared one. Values: file name."""
    own_files: tuple[str, ...] = ()
    """Files of a [file server that you made yourself](../start/migrating.md#a-file-server-with-gfs2). `up` never
    changes them. Values: paths on the nodes."""
    drbd_version: int = 0
    """With 9, `up` [takes the nodes from DRBD 8.4 to DRBD 9](../guide/upkeep.md#from-drbd-84-to-drbd-9). With 0, they
    keep the DRBD that they have. Values: 0, 9."""
    boot_timeout: Annotated[float, SECONDS, Range(1, 86400)] = 1800.0
    """How long a command waits for a node that it has rebooted or switched on, shutdown and self-test included."""

    @property
    def wants_drbd_9(self) -> bool:
        """Whether the owner has asked for DRBD 9, and so agreed that the metadata of DRBD 8.4 is converted."""
        return self.drbd_version == 9

    @property
    def uses_cman(self) -> bool:
        """True for the stack of Fedora 14 and RHEL 6, which has cman, rgmanager and DRBD 8.3."""
        return self.profile == "rhcs"


@frozen
class SshSection:
    """[ssh]: How the nodes are reached: see [SSH and sudo](../start/access.md#ssh-and-sudo). If `ssh root@NODE` works
    without a password, you can leave this section out. If you do not write `user`, `key`, `known_hosts`,
    `proxy_command` or `agent`, [ssh's own configuration](../start/access.md#sshs-own-configuration) decides, then the
    default."""

    user: str = "root"
    """The user that logs in. Another user needs [`sudo`](../start/access.md#a-user-who-is-not-root). Values: text."""
    key: str = ""
    """Private key file. Empty: the keys that `ssh` uses: those of the agent, then `~/.ssh/id_*`. Values: path."""
    known_hosts: str = "~/.ssh/known_hosts"
    """The nodes' host keys. To add one, log in by hand: `ssh root@NODE`. Values: path."""
    proxy_command: str = ""
    """Reaches sshd through a bastion: `"ssh -W %h:%p bastion"`. Values: shell command."""
    connect_timeout: Annotated[float, SECONDS] = 10.0
    """The time limit for the TCP connection or the proxy command."""
    keepalive: Annotated[float, SECONDS] = 5.0
    """How often a silent connection is tested."""
    agent: bool = False
    """`true`: with `key`, also use the other keys of the SSH agent at `$SSH_AUTH_SOCK`. If you write `false`, no agent
    is used. Values: boolean."""
    legacy: bool = False
    """Also offer the SHA-1 and CBC algorithms that the sshd of RHEL 5 and 6 needs. Values: boolean."""
    sudo: bool = False
    """`true`: always use `sudo`. If you write `false`: never. Without this key, `sudo` is used if the user needs it and
    may use it. Values: boolean."""


@frozen
class NodeSection:
    """[node.NAME]: `NAME` is what `uname -n` prints on the node. The first node is promoted first and is the source of
    the first sync. With a `[filesystem.NAME]`, it is also the node that survives if the two lose contact
    ([`fence_delay`](#corosync))."""

    address: str
    """The address for SSH. It can be a `Host` of `~/.ssh/config`; DRBD then needs a `replication_address`. Values: name
    or address."""
    replication_address: str = ""
    """The address for DRBD and corosync, which [do not encrypt](../guide/security.md#what-travels-how). Empty: the same
    as `address`, which a new pair refuses if its clients are in that network. Values: address."""
    address_on_nodes: str = ""
    """With `on_nodes`: the address at which the other node reaches this node's sshd, on port 22. Set it if `address`
    works only on your machine. It should not be on the replication link. Values: name or address."""
    port: Annotated[int, PORT] = 22
    """The port of sshd. Values: TCP port."""
    legacy: bool = False
    """As in `[ssh]`, for this node only. Values: boolean."""
    storage: bool = True
    """`false`: the node [only votes](../guide/fencing.md#a-third-node-that-votes). Three nodes with storage have
    [three copies](../guide/fencing.md#three-copies). Values: boolean."""
    fence: FenceSection | None = None


@frozen
class ResyncSection:
    """[resource.NAME.resync]: How fast DRBD resyncs. Its own dynamic rate starts at some 200 KiB/s, so these defaults
    are higher, and fit a link of 10 Gbit/s. See [fast disks](../guide/performance.md#fast-disks-and-links).

    K, M and G are KiB, MiB and GiB. Without a letter, DRBD counts KiB for the rates, and sectors of 512 bytes for
    `c_fill_target`.
    """

    c_plan_ahead: Annotated[int, TENTHS, Range(0, 300)] = 20
    """How far the rate controller plans ahead. 0: no controller, `rate` is fixed."""
    rate: str = "100M"
    """`resync-rate`: the fixed rate, or the rate at which the controller starts. Values: per second, 1K to 4G."""
    c_max_rate: str = "4G"
    """The highest rate. Values: per second, 250K to 4G."""
    c_min_rate: str = "10M"
    """The rate while applications write. Values: per second, 0 to 4G."""
    c_fill_target: str = "1M"
    """How much resync data may be in flight. Values: 0 to 512M."""
    max_buffers: Annotated[int, Range(32, 131072)] = 80000
    """Buffers of the receiving node. With DRBD 8.4, each 1000 buffers allow about 20 MiB/s. Values: pages."""
    rs_discard_granularity: str = "0"
    """Zeros are discarded on the target in pieces of this size, so that a thin volume stays thin. 0: they are written.
    It takes effect when the resource is next started. Values: bytes, 0 to 1M."""


@frozen
class VolumeSection:
    """[resource.NAME.volume.N]: A further volume of the resource, with N from 1 up: `[resource.r0.volume.1]`. All
    volumes connect, become Primary and go down together.

    `orchestrate` creates metadata only at the end of a disk. For another place, type `orchestrate up`, which writes
    DRBD's configuration and refuses the rest. Then type `drbdadm create-md NAME/N` on both nodes (the first volume is
    0), and `up` again.
    """

    minor: int
    """N of `/dev/drbdN`; different for each volume. Values: number."""
    disk: str = ""
    """The backing device on both nodes. Values: path below /dev."""
    disks: dict[str, str] = Factory(dict)
    """The backing device of a node on which it differs from `disk`. Values: table: node to path."""
    meta_disk: str = ""
    """As in `[resource.NAME]`. Values: path below /dev."""


@frozen
class ResourceSection:
    """[resource.NAME]: A DRBD resource. `disk`, `disks`, `minor` and `meta_disk` are those of its volume 0. For a
    resource that [runs already](../start/migrating.md#adopting-a-cluster-that-runs), the section may be empty."""

    disk: str = ""
    """The backing device on both nodes. Values: path below /dev."""
    disks: dict[str, str] = Factory(dict)
    """The backing device of a node on which it differs from `disk`. Values: table: node to path."""
    minor: Annotated[int, Range(0, 1048575)] = 0
    """N of `/dev/drbdN`; different for each resource."""
    port: Annotated[int, PORT] = 7789
    """The port for replication; different for each resource. Values: TCP port."""
    primaries: int = 2
    """How many nodes `up` makes Primary. 2 needs protocol C, and either a `[filesystem.NAME]` with fencing or
    `accept_no_fencing`. Values: 0, 1, 2."""
    protocol: str = "C"
    """As in drbd.conf(5). Values: `"A"`, `"B"`, `"C"`."""
    skip_initial_sync: bool = False
    """Skip the first copy. Both disks have to be all zeros, and `up` first reads them to the end to check that. Values:
    boolean."""
    shared_secret: str = field(default="", repr=False)
    """DRBD's password between the nodes (cram-hmac-alg sha1), which `up` writes on both. Never shown or logged.
    Without this key, `up` makes one up, and only the nodes have it. `""`: none.
    Values: up to 63 bytes (DRBD 8.4: 64), a [secret](../guide/security.md#secrets-outside-clustertoml)."""
    verify_alg: str = ""
    """The checksum that [`orchestrate verify`](commands.md#verify) requires. Without this key, `up` takes `"sha256"`.
    `""`: none. Values: as in drbd.conf(5), up to 63 characters."""
    csums_alg: str = field(default="", kw_only=True)
    """With this checksum, a resync skips equal blocks, so that a thin volume stays thin. With `[versions]`, empty means
    `"sha256"`. Values: as in drbd.conf(5), up to 63 characters."""
    after_sb_0pri: str = "disconnect"
    """What DRBD does after a split brain if no node is Primary. Values: a policy of drbd.conf(5), except those that
    name one side (`discard-local`)."""
    after_sb_1pri: str = "disconnect"
    """What DRBD does after a split brain if one node is Primary. Values: a policy of drbd.conf(5)."""
    after_sb_2pri: str = "disconnect"
    """What DRBD does after a split brain if both nodes are Primary. Values: a policy of drbd.conf(5)."""
    accept_auto_discard: bool = False
    """Required by any `after_sb_` policy except `disconnect`, because DRBD then discards data without asking.
    Values: boolean."""
    connect_deadline: Annotated[float, SECONDS, Range(1, 86400)] = 60.0
    """How long `up` waits for the nodes to connect."""
    stall_after: Annotated[float, SECONDS, Range(1, 86400)] = 60.0
    """A resync that makes no progress for this long counts as SyncStalled."""
    manage_firewall: bool = True
    """Open the [firewall](../start/access.md#firewalls-and-ports) for the other node. Values: boolean."""
    ping_timeout: Annotated[int, TENTHS, Range(1, 300)] = 5
    """DRBD's `ping-timeout`. With fencing or a tie-breaker, `up` raises it to
    [at least 20](hazards.md#a-busy-machine-is-taken-for-a-dead-one)."""
    resync: ResyncSection = Factory(ResyncSection)
    meta_disk: str = ""
    """Where the metadata is, if not at the end of the disk: `"/dev/vg0/md"`, or with an index `"/dev/sdc[0]"`.
    Values: path below /dev."""
    volume: dict[str, VolumeSection] = Factory(dict)
    quorum: str = ""
    """DRBD 9: only the majority of the nodes writes. Empty: `"majority"` with a
    [tie-breaker](../guide/fencing.md#a-third-node-that-votes) or [three copies](../guide/fencing.md#three-copies), else
    `"off"`. Values: `"majority"`, `"off"`."""
    on_no_quorum: str = "io-error"
    """DRBD 9: what happens to writes [without quorum](../guide/fencing.md#quorum). Values: `"io-error"`,
    `"suspend-io"`."""
    fencing: str = ""
    """For a service with fence agents or a witness: whether
    [DRBD freezes a node without its peer](../guide/two-servers.md#drbd-is-the-lock). Empty: it does.
    Values: `"resource-and-stonith"`, `"dont-care"`."""
    size: str = ""
    """The minimum size of each backing disk. With it, `up` [grows](../guide/storage.md#growing-a-file-system) the
    resource to all the room that its disks have. Empty: nothing grows. Values: a size in M, G or T, such as
    `"500G"`."""
    sizes: dict[str, str] = Factory(dict)
    """The same for further volumes. Values: table: number of the volume to size."""
    data_on: str = ""
    """The node whose disk [has data already](../start/migrating.md#replicating-a-disk-that-has-data). The key has no
    effect once the first copy has begun. Values: node name."""
    al_extents: Annotated[int, Range(67, 6433)] = 1237
    """The size of the activity log. A larger one makes scattered writes faster, and the resync after a crash longer. The
    kernel would lower a higher number to what its usual log of 32 KiB holds. Values: extents of 4 MiB."""
    max_epoch_size: Annotated[int, Range(1, 20000)] = 2048
    """The maximum number of writes between two barriers."""
    sndbuf_size: str = "0"
    """TCP's send buffer, from the next connection on. 0: the kernel tunes it. Values: bytes, 0 to 10M."""
    rcvbuf_size: str = "0"
    """The same for the receive buffer. Values: bytes, 0 to 10M."""
    disk_flushes: bool = True
    """`false`: DRBD does not flush the disk's cache. **A power cut then loses confirmed writes**, unless a battery or
    capacitors protect every cache. Values: boolean."""
    md_flushes: bool = True
    """The same for DRBD's metadata. Values: boolean."""
    accept_mixed_sectors: bool = False
    """Allows disks with [different sector sizes](../emergencies/replacing-a-disk.md#different-sector-sizes). Values:
    boolean."""


class ServedFolder(Protocol):
    """A share or an export: a path in the mount of a service or of a file system."""

    @property
    def service(self) -> str:
        """The service that has the folder; "" with GFS2."""

    @property
    def filesystem(self) -> str:
        """The file system that has the folder; "" in a service."""

    @property
    def path(self) -> str:
        """The path of the folder inside the mount."""


@frozen
class Config:
    """A whole cluster.toml. `path` is where it was read; relative paths in it start there. `given`: the keys it has for
    each resource, as `port` and `resync.rate`: what it does not name is left as a node has it. `ssh_given`: the keys it
    has in [ssh] (as "") and in each [node.NAME]: what it does not name is left to ssh's own configuration. `found`: by
    resource and node, where the nodes' own definitions have what cluster.toml does not say."""

    cluster: ClusterSection
    node: dict[str, NodeSection]
    resource: dict[str, ResourceSection]
    ssh: SshSection = Factory(SshSection)
    corosync: CorosyncSection = Factory(CorosyncSection)
    filesystem: dict[str, FilesystemSection] = Factory(dict)
    share: dict[str, ShareSection] = Factory(dict)
    samba: SambaSection = Factory(SambaSection)
    nfs: NfsSection = Factory(NfsSection)
    export: dict[str, ExportSection] = field(factory=dict, kw_only=True)
    service: dict[str, ServiceSection] = Factory(dict)
    supervise: SuperviseSection = Factory(SuperviseSection)
    witness: WitnessSection | None = None
    domain: DomainSection = Factory(DomainSection)
    prepare: PrepareSection = field(factory=PrepareSection, kw_only=True)
    versions: VersionsSection | None = field(default=None, kw_only=True)
    quota: QuotaSection = field(factory=QuotaSection, kw_only=True)
    backup: BackupSection = field(factory=BackupSection, kw_only=True)
    backup_to: dict[str, FurtherBackupSection] = field(factory=dict, kw_only=True)
    smart: SmartSection = field(factory=SmartSection, kw_only=True)
    ups: UpsSection | None = field(default=None, kw_only=True)
    path: Path = Path("cluster.toml")
    given: dict[str, frozenset[str]] = Factory(dict)
    ssh_given: dict[str, frozenset[str]] = Factory(dict)
    found: dict[str, dict[str, ResourcePlacement]] = Factory(dict)

    @property
    def node_names(self) -> tuple[str, ...]:
        """Node names in the order of the file."""
        return tuple(self.node)

    @property
    def storage_nodes(self) -> tuple[str, ...]:
        """The nodes that have the data, in the order of the file: the first is promoted first."""
        return tuple(name for name, node in self.node.items() if node.storage)

    @property
    def backup_places(self) -> dict[str, BackupSection]:
        """[backup] as "", and each [backup_to.NAME] by its name."""
        return {"": self.backup, **self.backup_to}

    @property
    def quorum_only_nodes(self) -> tuple[str, ...]:
        """Nodes without storage."""
        return tuple(name for name, node in self.node.items() if not node.storage)

    def tie_breaker_node(self, resource: str) -> str:
        """The node without storage that votes in this resource's quorum; "" if none does. With a file system the nodes'
        definitions decide, because corosync has a quorum of its own."""
        if self.has_gfs2 or resource in self.found:
            return next((name for name in self.quorum_only_nodes if name in self.found.get(resource, {})), "")
        return next(iter(self.quorum_only_nodes), "")

    def drbd_node_id(self, resource: str, node: str) -> int:
        """Return a node's id in DRBD 9: the id in an existing definition, or else the node's position, with storage
        nodes first."""
        place = self.found.get(resource, {}).get(node)
        found = None if place is None else place.node_id
        return (*self.storage_nodes, *self.quorum_only_nodes).index(node) if found is None else found

    def no_quorum_policy(self, resource: str) -> str:
        """What becomes of writes without quorum; "" if the resource does without a quorum."""
        section = self.resource[resource]
        third = self.tie_breaker_node(resource) != "" or (
            len(self.storage_nodes) > 2 and bool(section.disk or section.disks)
        )
        asks = section.quorum == "majority" or (section.quorum == "" and third)
        return section.on_no_quorum if asks else ""

    @property
    def resources_without_disk_keys(self) -> tuple[str, ...]:
        """The resources whose disks cluster.toml leaves to the nodes' own definitions, until those definitions have
        been read."""
        return tuple(
            name
            for name, section in self.resource.items()
            if not section.disk and not section.disks and name not in self.found
        )

    def resolve_path(self, text: str) -> Path:
        """Return a path from cluster.toml as an absolute path. A relative path starts at the file's folder."""
        return (self.path.parent / Path(text).expanduser()).absolute()

    def resource_placement(self, resource: str, node: str) -> ResourcePlacement:
        """Where a node has a resource. A tie-breaker has the device and no disk."""
        found = self.found.get(resource, {}).get(node)
        if found is not None:
            return found
        section = self.resource[resource]
        written: dict[int, ResourceSection | VolumeSection] = {0: section}
        written |= {int(number): one for number, one in section.volume.items()}
        bare = node in self.quorum_only_nodes
        volumes = tuple(
            VolumePlacement(
                number,
                one.minor,
                "none" if bare else one.disks.get(node) or one.disk,
                "internal" if bare else one.meta_disk or "internal",
            )
            for number, one in sorted(written.items())
        )
        return ResourcePlacement(volumes, replication_address(self, node), section.port)

    def minor_of(self, resource: str, node: str) -> int:
        """Return the minor number of a resource's first volume on one node."""
        return self.resource_placement(resource, node).volumes[0].minor

    @property
    def resources_by_minor(self) -> dict[int, str]:
        """The resource that each DRBD device belongs to."""
        return {
            minor: name
            for name in self.resource
            for node in self.storage_nodes
            for minor in self.resource_placement(name, node).minors
        }

    @property
    def volume_numbers_by_minor(self) -> dict[int, int]:
        """The number of the volume that each DRBD device is."""
        return {
            volume.minor: volume.number
            for name in self.resource
            for node in self.storage_nodes
            for volume in self.resource_placement(name, node).volumes
        }

    def backing_disks_on_node(self, node: str) -> tuple[str, ...]:
        """The backing devices of all volumes on one node."""
        return tuple(volume.disk for name in self.resource for volume in self.resource_placement(name, node).volumes)

    def backing_disk_of(self, resource: str, node: str) -> str:
        """The backing device of a resource on one node."""
        return self.resource_placement(resource, node).volumes[0].disk

    def firewall_ports(self, resource: str) -> tuple[tuple[str, int], ...]:
        """Protocols and ports on which each node has to accept the other one. The first resource also has those of the
        cluster."""
        found = [("tcp", self.resource_placement(resource, self.storage_nodes[0]).port)]
        if self.has_gfs2 and resource == next(iter(self.resource)):
            found += [("udp", self.corosync.port), ("tcp", DLM_PORT)]
            if self.cluster.uses_cman:
                found.append(("udp", self.corosync.port - 1))  # cman sends from it
            if self.share and self.samba.clustering == "ctdb":
                found.append(("tcp", CTDB_PORT))
        return tuple(found)

    def build_goal(
        self,
        direction: Direction,
        apply_config: bool = False,
        only: frozenset[str] = frozenset(),
        degraded: bool = False,
    ) -> Goal:
        """Build the goal of a run, in the form that `states` works with."""
        wanted = tuple(self.wanted_resource_state(name) for name in self.resource)
        return Goal(
            direction,
            wanted,
            apply_config,
            self.build_layer_stack(),
            only,
            degraded,
            cluster=self.cluster.name,
            configured_services=service_records_from_config(self),
            on_nodes=self.supervise.on_nodes,
            hand_over=self.hands_over,
            mount_points=tuple(self.mounts.values()),
        )

    @property
    def hands_over(self) -> bool:
        """Whether the nodes stop their layers in order when they shut down. Without that, a Primary that DRBD freezes
        would switch off a peer that only reboots, and ctdb's clients would lose their open files."""
        wished = self.supervise.on_nodes or self.supervise.hand_over or bool(self.samba.addresses)
        return wished or any(map(self.needs_tickets, self.resource))

    def needs_tickets(self, resource: str) -> bool:
        """Whether DRBD freezes the serving node of this resource when that node loses its peer. False with a quorum,
        which does that work itself."""
        section = self.resource[resource]
        chosen = section.fencing == FREEZE or (not section.fencing and self.supervise.on_nodes)
        return (
            chosen
            and service_of_resource(self, resource) is not None
            and self.arbiter.fences
            and section.protocol == "C"
            and not self.no_quorum_policy(resource)
        )

    @property
    def refuses_leaking_kernels(self) -> bool:
        """Whether the nodes have a GFS2, and the owner has not accepted the kernels that lose memory with it."""
        return bool(self.filesystem) and not self.cluster.accept_leaking_kernel

    def ssh_endpoint_on_nodes(self, node: str) -> tuple[str, int]:
        """The address and port at which the other nodes reach this one's sshd."""
        section = self.node[node]
        return (section.address_on_nodes, 22) if section.address_on_nodes else (section.address, section.port)

    @property
    def arbiter(self) -> Arbiter:
        """The arbiter, which decides which node may go on alone. It is chosen here, and nowhere else."""
        if self.witness is not None:
            return WITNESS
        fences = [self.node[name].fence for name in self.storage_nodes]
        if any(fence is None for fence in fences):
            return NO_ARBITER
        if all(fence is not None and fence.is_automatic for fence in fences):
            return AGENTS
        voted = (self.tie_breaker_node(name) and self.no_quorum_policy(name) == IO_ERROR for name in self.resource)
        return QUORUM if self.has_services and all(voted) else BY_HAND

    def has_fence_agent(self, node: str) -> bool:
        """Whether a program can switch this node off and on again. False with cman, whose `fence_node` does only what
        its fenced would do."""
        fence = self.node[node].fence
        return fence is not None and fence.is_automatic and not self.cluster.uses_cman

    def fence_timeout_seconds(self, node: str) -> float:
        """How long it can take to switch that node off. Two rounds of its agents, because another caller may be at work
        already, or the node is switched on again; then the cluster has to notice."""
        fence = self.node[node].fence
        return 2 * (fence.max_fence_seconds if fence is not None else 0.0) + self.node_loss_seconds + 30

    @property
    def node_loss_seconds(self) -> float:
        """Seconds from a node's last word until corosync has lost it: the token's time-out, and 1.2 times that for the
        others to agree. For each node above two corosync adds to the token (corosync.conf(5), token_coefficient)."""
        return (self.corosync.token + TOKEN_COEFFICIENT_MS * max(0, len(self.node_names) - 2)) * 2.2 / 1000

    @property
    def nodes_with_fence_agent(self) -> frozenset[str]:
        """Nodes that a program can switch off and on."""
        return frozenset(name for name in self.node_names if self.has_fence_agent(name))

    def lvm_device(self, name: str) -> str:
        """The device of a file system."""
        return "/dev/{}/{}".format(*self.lvm_group_and_volume(name))

    def lvm_group_and_volume(self, name: str) -> tuple[str, str]:
        """The volume group and the logical volume of a file system."""
        section = self.filesystem[name]
        return section.vg or f"vg_{name}", section.lv or name

    def file_systems_in_group_of(self, name: str) -> tuple[str, ...]:
        """All file systems in the volume group of this one, in the order of the file."""
        resource = self.filesystem[name].resource
        return tuple(other for other, one in self.filesystem.items() if one.resource == resource)

    def further_disks(self, name: str) -> tuple[str, ...]:
        """The further resources and volumes in the volume group of a file system."""
        return tuple(self.filesystem[self.file_systems_in_group_of(name)[0]].also_on)

    @property
    def grows_with_disks(self) -> bool:
        """Whether the sizes follow from the disks of [prepare], so that a file system may be larger than its `size`."""
        has_several = any(len(self.prepare.disks_of(node)) > 1 for node in self.prepare.disks)
        return has_several and not next(iter(self.resource.values())).size

    @property
    def has_gfs2(self) -> bool:
        """Whether this is the layout in which both nodes serve."""
        return bool(self.filesystem)

    @property
    def has_services(self) -> bool:
        """Whether this is the layout in which one node serves."""
        return bool(self.service)

    @property
    def service_units(self) -> list[str]:
        """The units of all services."""
        return [unit for one in self.service.values() for unit in one.units]

    @property
    def above_drbd(self) -> dict[str, ServiceSection | FilesystemSection]:
        """The services, or the GFS2 file systems, by their names. Empty for a cluster that is DRBD only."""
        return {**self.service, **self.filesystem}

    @property
    def mounts(self) -> dict[str, str]:
        """The mount point of each service and file system that has one, by its name."""
        return {name: one.mount for name, one in self.above_drbd.items() if one.mount}

    def mounts_on(self, resource: str) -> dict[str, str]:
        """Those of `mounts` that lie on this resource."""
        return {name: mount for name, mount in self.mounts.items() if self.above_drbd[name].resource == resource}

    def logical_volume_of(self, name: str) -> str:
        """GROUP/VOLUME of a service or a file system; "" if its mount lies directly on DRBD."""
        if service := self.service.get(name):
            return f"{service.vg}/{service.lv}" if service.lv else ""
        return "/".join(self.lvm_group_and_volume(name))

    def device_of(self, name: str, node: str) -> str:
        """The device that a service or a file system mounts."""
        if service := self.service.get(name):
            return service.device_to_mount(self.minor_of(service.resource, node))
        return self.lvm_device(name)

    def mount_of(self, served: ServedFolder) -> str:
        """The mount that has a share or an export; "" if cluster.toml has no such place."""
        below = self.service.get(served.service) or self.filesystem.get(served.filesystem)
        return "" if below is None else below.mount

    def folder_of(self, served: ServedFolder) -> str:
        """The absolute path of a share or an export."""
        return f"{self.mount_of(served)}/{served.path}".rstrip("/")

    def shares_in(self, mount: str) -> dict[str, ShareSection]:
        """The shares of a service or a file system."""
        return {name: one for name, one in self.share.items() if mount in (one.service, one.filesystem)}

    def has_quotas(self, mount: str) -> bool:
        """Whether a service or a file system has a limit for a share or a user."""
        return any(one.quota or self.quota != QuotaSection() for one in self.shares_in(mount).values())

    @property
    def samba_service(self) -> str:
        """The service that has the shares; "" with GFS2, or without shares."""
        return next((one.service for one in self.share.values() if one.service in self.service), "")

    @property
    def samba_mount(self) -> str:
        """The mount that has Samba's own state; "" without shares. No change of a share moves it."""
        if self.samba_service:
            return self.service[self.samba_service].mount
        return next((one.mount for one in self.filesystem.values() if self.share), "")

    @property
    def is_file_server(self) -> bool:
        """Whether both nodes are one server of shares, or have exports."""
        return bool(self.server_name or self.export)

    @property
    def server_name(self) -> str:
        """The name under which both nodes are one Samba server; "" if each has its own name, SID and users."""
        default = server_name_from(self.cluster.name) if self.samba_service else ""
        return (self.samba.name or default).upper()

    @property
    def nfs_service(self) -> str:
        """The service that has the exports; "" with GFS2, or without exports."""
        return next((one.service for one in self.export.values() if one.service in self.service), "")

    @property
    def nfs_mount(self) -> str:
        """The mount that has the NFS server's lists of clients. No change of an export moves it."""
        return (self.service.get(self.nfs_service) or next(iter(self.filesystem.values()))).mount

    @property
    def nfs_address(self) -> str:
        """The address that the NFS server follows, without its prefix; "" if that server stays on one node."""
        moving = [self.service[self.nfs_service].address] if self.nfs_service else self.samba.addresses
        return moving[0].partition("/")[0] if moving and self.export and not self.nfs.node else ""

    @property
    def samba_addresses(self) -> tuple[str, ...]:
        """The addresses that move with the shares, without their prefixes."""
        written = [self.service[self.samba_service].address] if self.samba_service else self.samba.addresses
        return tuple(one.partition("/")[0] for one in written if one)

    def file_server_layers(self, service: str) -> frozenset[str]:
        """The rows of FILE_SERVER_ROWS that a service has. `service` is "" for those of a cluster with GFS2."""
        samba = bool(self.share) and self.samba.clustering != "none" and service == self.samba_service
        has = {
            "exports": bool(self.export) and service == self.nfs_service,
            "users": samba and bool(self.server_name),
            "domain": samba and bool(self.domain.realm),
            "winbind": samba and bool(self.domain.realm) and not service,
            "shares": samba and any(one.is_managed for one in self.share.values()),
        }
        return frozenset(name for name, wanted in has.items() if wanted)

    def build_layer_stack(self) -> LayerStack | None:
        """The layers above DRBD; None where neither a file system nor a service is asked for."""
        if not self.has_gfs2:
            return service_layer_stack(self) if self.has_services else None
        volumes = tuple(
            FileSystemSpec(
                name,
                one.resource,
                self.wanted_resource_state(one.resource).nodes,
                lvm_size_in_bytes(one.size) is not None,
                tuple(disk.partition("/")[0] for disk in self.further_disks(name)),
                (group := self.file_systems_in_group_of(name))[: group.index(name)],
            )
            for name, one in self.filesystem.items()
        )
        clustering = self.samba.kind if self.share else "none"
        specs = (*STACKS[self.cluster.profile].layers, *SAMBA_LAYERS[clustering], *((NFS,) if self.nfs.node else ()))
        specs += (ADDRESSES,) if clustering == "ctdb" and self.samba.addresses else ()
        specs = with_file_server_rows(specs, self.file_server_layers(""))
        served_on = {**dict.fromkeys(("samba", "shares"), tuple(self.samba.serve_on)), "nfs": (self.nfs.node,)}
        served_on["exports"] = served_on["nfs"] if self.nfs.node else ()
        layers = tuple(
            evolve(one, nodes=served_on.get(one.name) or one.nodes)
            for one in assign_layers_to_nodes(specs, volumes, self.storage_nodes, self.quorum_only_nodes)
        )
        return LayerStack(
            layers,
            self.node_names,
            self.arbiter,
            self.cluster.accept_no_fencing,
            self.quorum_only_nodes,
            STACKS[self.cluster.profile],
            owner_fences=DLM_CONF in self.cluster.own_files,
        )

    def wanted_sizes(self, resource: str) -> WantedSizes:
        """The sizes of a resource's disks, and of the logical volumes on it."""
        section, service = self.resource[resource], service_of_resource(self, resource)
        disks = {"0": section.size, **section.sizes}
        above = (one for name, one in self.filesystem.items() if not self.further_disks(name))
        return WantedSizes(
            tuple((int(number), _size_in_kib(size)) for number, size in disks.items() if size),
            _size_in_kib(service[1].size) if service is not None and service[1].size else 0,
            sum(_size_in_kib(one.size) for one in above if one.resource == resource),
        )

    def wanted_resource_state(self, name: str) -> WantedResource:
        """One resource in the form that `states` works with."""
        section = self.resource[name]
        locks = STACKS[self.cluster.profile].before_promote if self.has_gfs2 else ()
        mine = name not in self.found or bool(self.filesystem or self.service)
        found = service_of_resource(self, name)
        first = found[1].prefer if found is not None else ""
        layers = (
            "config",
            "module",
            *(("boot",) if mine else ()),
            *(("port",) if section.manage_firewall else ()),
            *locks,
        )
        ticketed = self.needs_tickets(name)
        return WantedResource(
            name,
            preferred_node_first(self.storage_nodes, first),
            section.primaries,
            section.skip_initial_sync,
            drbd_net_settings(section),
            fencing=FREEZE if ticketed or (self.arbiter.has_handler and self.has_gfs2) else "dont-care",
            arbiter=self.arbiter if ticketed else NO_ARBITER,
            accept_no_fencing=self.cluster.accept_no_fencing,
            accept_auto_discard=section.accept_auto_discard,
            connect_deadline=section.connect_deadline,
            stall_after=section.stall_after,
            layers=layers,
            repairs=bool(self.filesystem),
            as_found=name in self.found,
            prefers_first=bool(first),
            unused_fence=not (self.has_gfs2 or self.has_services)
            and any(node.fence is not None for node in self.node.values()),
            tie_breaker=self.tie_breaker_node(name),
            on_no_quorum=self.no_quorum_policy(name),
            sizes=self.wanted_sizes(name),
            data_on=section.data_on,
            accept_mixed_sectors=section.accept_mixed_sectors,
            upgrades=self.cluster.wants_drbd_9,
        )


# -- reading -----------------------------------------------------------------------------------------------------------

IDENTIFYING_KEYS = {
    "node": "address",
    "resource": "disk",
    "filesystem": "resource",
    "share": "filesystem",
    "export": "write",
    "backup_to": "repository",
    "service": "resource",
}
"""Sections with names of the user's, each with a key by which one is known."""


def _size_in_kib(size: str) -> int:
    return (lvm_size_in_bytes(size) or 0) // 1024


def preferred_node_first(storage: tuple[str, ...], first: str) -> tuple[str, ...]:
    """The nodes of a resource, the one that is promoted first before the others."""
    return tuple(sorted(storage, key=lambda name: name != first))


def drbd_net_settings(section: ResourceSection) -> tuple[tuple[str, str], ...]:
    """The connection settings the section asks for, in DRBD's spelling."""
    pairs = {
        "protocol": section.protocol,
        "allow-two-primaries": "yes" if section.primaries == 2 else "no",
        "after-sb-0pri": section.after_sb_0pri,
        "after-sb-1pri": section.after_sb_1pri,
        "after-sb-2pri": section.after_sb_2pri,
    }
    if section.shared_secret:
        pairs |= {"shared-secret": section.shared_secret, "cram-hmac-alg": "sha1"}
    if section.verify_alg:
        pairs["verify-alg"] = section.verify_alg
    if section.csums_alg:
        pairs["csums-alg"] = section.csums_alg
    return tuple(sorted(pairs.items()))


def replication_address(config: Config, node: str) -> str:
    """The address on which a node's DRBD listens."""
    section = config.node[node]
    return section.replication_address or section.address


def service_records_from_config(config: Config) -> tuple[ServiceRecord, ...]:
    """Return a record of each service, with its parts in start order."""
    return tuple(
        ServiceRecord(
            section.resource,
            config.cluster.name,
            name,
            config.minor_of(section.resource, config.storage_nodes[0]),
            parts_in_start_order(section),
        )
        for name, section in config.service.items()
    )


def service_of_resource(config: Config, resource: str) -> tuple[str, ServiceSection] | None:
    """The service that moves with a resource, with its name."""
    return next(((name, one) for name, one in config.service.items() if one.resource == resource), None)


def floating_ip_of_resource(config: Config, resource: str) -> str:
    """Return the address of the service on this resource, without its prefix; "" if there is none."""
    found = service_of_resource(config, resource)
    return "" if found is None else found[1].address.partition("/")[0]


def service_layer_stack(config: Config, *, made: bool = False) -> LayerStack:
    """Build the layers of all services. Each layer is placed on both nodes, and the nodes' roles decide where it runs.
    `made`: the file systems exist, so no node has to be asked whether its disk is blank."""
    layers = [PlacedLayer(FENCE_FILES_LAYER.name, FENCE_FILES_LAYER, (), config.storage_nodes)]
    if any(map(config.file_server_layers, config.service)):
        layers.append(PlacedLayer(SETTINGS_LAYER.name, SETTINGS_LAYER, (), config.storage_nodes))
    for name, section in config.service.items():
        layers += assign_layers_to_nodes(
            with_file_server_rows(service_layer_specs(section, made=made), config.file_server_layers(name)),
            (FileSystemSpec(name, section.resource, config.storage_nodes[:2]),),
            config.storage_nodes,
        )
    return LayerStack(
        tuple(layers),
        config.node_names,
        config.arbiter,
        config.cluster.accept_no_fencing,
        config.quorum_only_nodes,
        profile=SERVICE_PROFILE,
    )
