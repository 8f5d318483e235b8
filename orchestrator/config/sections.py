"""cluster.toml as frozen values. Everything is checked before any connection is made.

Raises ConfigError with one line: file, key, what was expected. Every key has a safe default or is required.
"""

from __future__ import annotations

from pathlib import Path

from attrs import Factory, evolve, field, frozen

from orchestrator.config.resource_on_node import ResourcePlacement, VolumePlacement
from orchestrator.config.service import (
    ServiceSection,
    parts_in_start_order,
    service_layer_specs,
)
from orchestrator.config.stack_sections import (
    CorosyncSection,
    FenceSection,
    FilesystemSection,
    NfsSection,
    SambaSection,
    ShareSection,
    lvm_size_in_bytes,
)
from orchestrator.config.supervise import SuperviseSection
from states.model.goal import Goal, WantedResource
from states.model.profiles import (
    FENCE_FILES_LAYER,
    NFS,
    SAMBA_LAYERS,
    SERVICE_PROFILE,
    STACKS,
    FileSystemSpec,
    LayerStack,
    PlacedLayer,
    place_layers,
)
from states.model.running_config import ServiceRecord
from states.model.state_enums import Direction

DLM_PORT, CTDB_PORT = 21064, 4379
"""Where the kernel's lock manager (fs/dlm/config.c) and ctdb (ctdb(7)) listen; neither is asked for another."""

TOKEN_COEFFICIENT_MS = 650
"""Milliseconds."""


@frozen
class ClusterSection:
    """[cluster]: `accept_no_fencing` allows two Primaries without fencing, with a warning at every `up`. `profile`: of
    the stack."""

    name: str
    profile: str = "modern"
    accept_no_fencing: bool = False
    journal: str = ""

    @property
    def uses_cman(self) -> bool:
        """True for the stack of Fedora 14 and RHEL 6, which has cman, rgmanager and DRBD 8.3."""
        return self.profile == "rhcs"


@frozen
class SshSection:
    """[ssh]: how nodes are reached. Times in seconds. `legacy` allows the algorithms of sshd 5.3. `sudo`: `user`
    becomes root by it."""

    user: str = "root"
    key: str = ""
    known_hosts: str = "~/.ssh/known_hosts"
    proxy_command: str = ""
    connect_timeout: float = 10.0
    keepalive: float = 5.0
    agent: bool = False
    legacy: bool = False
    sudo: bool = False


@frozen
class NodeSection:
    """[node.NAME]: NAME is what `uname -n` says there. `replication_address` is where DRBD listens, and corosync.

    `storage = false`: a third node that only votes, in corosync if there is a [filesystem.NAME], else in DRBD's quorum.
    `legacy`: as in [ssh], for this node alone.
    """

    address: str
    replication_address: str = ""
    port: int = 22
    legacy: bool = False
    storage: bool = True
    fence: FenceSection | None = None


@frozen
class ResyncSection:
    """[resource.NAME.resync]: `c_plan_ahead` in 0.1 s (0: fixed `rate`); rates per second, K, M or G bytes.

    DRBD's own dynamic rate starts at some 200 KiB/s (measured): the defaults here let a LAN be used.
    """

    c_plan_ahead: int = 20
    rate: str = "100M"
    c_max_rate: str = "700M"
    c_min_rate: str = "10M"
    c_fill_target: str = "1M"
    max_buffers: int = 8000


@frozen
class VolumeSection:
    """[resource.NAME.volume.N]: a further volume, from 1 up. `meta_disk`: "/dev/vg0/md" or "/dev/sdc[0]", if the
    metadata is not on the disk itself."""

    minor: int
    disk: str = ""
    disks: dict[str, str] = Factory(dict)
    meta_disk: str = ""


@frozen
class ResourceSection:
    """[resource.NAME]: `disk` for all nodes or `disks` by node; `primaries` 0, 1 or 2; deadlines in seconds. `disk`,
    `disks`, `minor` and `meta_disk` are those of volume 0. `quorum`: "" is "majority" with three nodes, else "off"."""

    disk: str = ""
    disks: dict[str, str] = Factory(dict)
    minor: int = 0
    port: int = 7789
    primaries: int = 2
    protocol: str = "C"
    skip_initial_sync: bool = False
    shared_secret: str = field(default="", repr=False)
    verify_alg: str = ""
    after_sb_0pri: str = "disconnect"
    after_sb_1pri: str = "disconnect"
    after_sb_2pri: str = "disconnect"
    accept_auto_discard: bool = False
    connect_deadline: float = 60.0
    stall_after: float = 60.0
    manage_firewall: bool = True
    ping_timeout: int = 5
    resync: ResyncSection = Factory(ResyncSection)
    meta_disk: str = ""
    volume: dict[str, VolumeSection] = Factory(dict)
    quorum: str = ""
    on_no_quorum: str = "io-error"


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
    service: dict[str, ServiceSection] = Factory(dict)
    supervise: SuperviseSection = Factory(SuperviseSection)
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
    def quorum_only_nodes(self) -> tuple[str, ...]:
        """Nodes without storage."""
        return tuple(name for name, node in self.node.items() if not node.storage)

    def tie_breaker_node(self, resource: str) -> str:
        """The node without storage that votes in this resource's quorum; "" if none does. With a file system the nodes'
        definitions decide, because corosync has a quorum of its own."""
        if self.filesystem or resource in self.found:
            return next((name for name in self.quorum_only_nodes if name in self.found.get(resource, {})), "")
        return next(iter(self.quorum_only_nodes), "")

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
        """Resources whose disks cluster.toml leaves to the nodes' own definitions, as long as nobody has asked for
        them."""
        return tuple(
            name
            for name, section in self.resource.items()
            if not section.disk and not section.disks and name not in self.found
        )

    def resolve_path(self, text: str) -> Path:
        """A path of this file, relative to its folder."""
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
        """The number of its DRBD device on one node."""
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
        if self.filesystem and resource == next(iter(self.resource)):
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
        """What a run is to reach, in the words of `states`."""
        wanted = tuple(self.wanted_resource_state(name) for name in self.resource)
        return Goal(
            direction,
            wanted,
            apply_config,
            self.build_layer_stack(),
            only,
            degraded,
            cluster=self.cluster.name,
            named=services_with_parts(self),
        )

    @property
    def fencing_mode(self) -> str:
        """How lost nodes are dealt with: `agent` if every node with storage has one, `manual` if any waits for a human,
        else `none`."""
        fences = [self.node[name].fence for name in self.storage_nodes]
        if any(fence is None for fence in fences):
            return "none"
        return "manual" if any(fence is not None and not fence.is_automatic for fence in fences) else "agent"

    def has_fence_agent(self, node: str) -> bool:
        """A program can switch that node off and on again. cman's `fence_node` does only what its fenced would."""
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

    def lvm_group_and_volume(self, name: str) -> tuple[str, str]:
        """The volume group and the logical volume of a file system."""
        section = self.filesystem[name]
        return section.vg or f"vg_{name}", section.lv or name

    def build_layer_stack(self) -> LayerStack | None:
        """The layers above DRBD; None where neither a file system nor a service is asked for."""
        if not self.filesystem:
            return service_layer_stack(self) if self.service else None
        volumes = tuple(
            FileSystemSpec(
                name,
                one.resource,
                self.wanted_resource_state(one.resource).nodes,
                lvm_size_in_bytes(one.size) is not None,
            )
            for name, one in self.filesystem.items()
        )
        clustering = self.samba.clustering if self.share else "none"
        specs = (*STACKS[self.cluster.profile].layers, *SAMBA_LAYERS[clustering], *((NFS,) if self.nfs.node else ()))
        served_on = {"samba": tuple(self.samba.serve_on), "nfs": (self.nfs.node,)}
        layers = tuple(
            evolve(one, nodes=served_on.get(one.name) or one.nodes)
            for one in place_layers(specs, volumes, self.storage_nodes, self.quorum_only_nodes)
        )
        return LayerStack(
            layers,
            self.node_names,
            self.fencing_mode,
            self.cluster.accept_no_fencing,
            self.quorum_only_nodes,
            STACKS[self.cluster.profile],
        )

    def wanted_resource_state(self, name: str) -> WantedResource:
        """One resource in the form that `states` works with."""
        section = self.resource[name]
        locks = STACKS[self.cluster.profile].before_promote if self.filesystem else ()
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
        return WantedResource(
            name,
            preferred_node_first(self.storage_nodes, first),
            section.primaries,
            section.skip_initial_sync,
            net_settings(section),
            fencing="resource-and-stonith" if self.fencing_mode != "none" and self.filesystem else "dont-care",
            accept_no_fencing=self.cluster.accept_no_fencing,
            accept_auto_discard=section.accept_auto_discard,
            connect_deadline=section.connect_deadline,
            stall_after=section.stall_after,
            layers=layers,
            repairs=bool(self.filesystem),
            as_found=name in self.found,
            prefers_first=bool(first),
            unused_fence=not (self.filesystem or self.service)
            and any(node.fence is not None for node in self.node.values()),
            tie_breaker=self.tie_breaker_node(name),
            on_no_quorum=self.no_quorum_policy(name),
        )


# -- reading -----------------------------------------------------------------------------------------------------------

IDENTIFYING_KEYS = {
    "node": "address",
    "resource": "disk",
    "filesystem": "resource",
    "share": "filesystem",
    "service": "resource",
}
"""Sections with names of the user's, each with a key by which one is known."""


def preferred_node_first(storage: tuple[str, ...], first: str) -> tuple[str, ...]:
    """The nodes of a resource, the one that is promoted first before the others."""
    return tuple(sorted(storage, key=lambda name: name != first))


def net_settings(section: ResourceSection) -> tuple[tuple[str, str], ...]:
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
    return tuple(sorted(pairs.items()))


def replication_address(config: Config, node: str) -> str:
    """The address on which a node's DRBD listens."""
    section = config.node[node]
    return section.replication_address or section.address


def services_with_parts(config: Config) -> tuple[ServiceRecord, ...]:
    """Each service with its parts."""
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
    """What clients of the service on this resource connect to, without its prefix; "" if nothing is written."""
    found = service_of_resource(config, resource)
    return "" if found is None else found[1].address.partition("/")[0]


def service_layer_stack(config: Config, *, made: bool = False) -> LayerStack:
    """The layers of all services. Each could be on both nodes; where it is to be, the nodes' roles say. `made`: there
    are file systems, and no node has to be asked whether its disk is blank."""
    layers = [PlacedLayer(FENCE_FILES_LAYER.name, FENCE_FILES_LAYER, (), config.storage_nodes)]
    for name, section in config.service.items():
        layers += place_layers(
            service_layer_specs(section, made=made),
            (FileSystemSpec(name, section.resource, config.storage_nodes[:2]),),
            config.storage_nodes,
        )
    return LayerStack(
        tuple(layers),
        config.node_names,
        config.fencing_mode,
        config.cluster.accept_no_fencing,
        config.quorum_only_nodes,
        profile=SERVICE_PROFILE,
    )
