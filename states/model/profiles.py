"""Stack profiles as data: the layers of a node, in the order they start, and what each of them needs.

Adding a layer is adding a line here, a probe that says its state, and the commands that start and stop it
(see docs/internals/extending.md). DRBD's own roles are no layer: they are the pair's machine (`resource`), and lines
here name them with `data`: the node's own side must be Primary and UpToDate.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from functools import cache, lru_cache

from attrs import evolve, field, frozen

from states.model.arbiter import NO_ARBITER, Arbiter
from states.model.by_name import TupleByName
from states.model.layer_names import layer_id


@frozen
class LayerSpec:
    """One layer. `needs`: layers of the same node that must be Up before it is started.

    `stop`: what stopping it does; "" where it stays when the stack goes down (files, created things). `volume`: there
    is one for each file system. `data`: needs the node's own side of DRBD Primary and UpToDate. `once`: made by one
    node for all, never twice and never unmade. `copied`: made by the first node, the others get a copy. `joint`: done
    by one node for all, once all are ready; doing it again is no harm. `grows`: only where cluster.toml has a size in
    bytes. `votes`: a node without storage has it, too. `holds_role`: no Primary without it, so it is stopped after the
    last demotion. `file`: its Failed means "differs from cluster.toml", which `--apply-config` may replace. `renews`:
    its Failed means "runs with older files", and starting it anew cures that. `parts`: its Failed means that a part of
    it has stopped, and starting it starts that part. `single`: on one node at a time, the one that serves. `together`:
    started on all nodes at once or on none, because a lone start harms the others. `of_group`: file systems in one volume
    group share it. `further`: only where the group has further disks. `deadline`: seconds. `works_on_disk`: for a step,
    these begin again as long as DRBD's device works. `before`: see FILE_SERVER_ROWS. `after`: layers of the node whose
    start it waits for, although it can do without them.
    """

    name: str
    needs: tuple[str, ...]
    start: str  # what starting it does, for the plan
    because: str
    stop: str = ""
    volume: bool = False
    data: bool = False
    once: bool = False
    holds_role: bool = False
    file: bool = False
    copied: bool = False
    joint: bool = False
    votes: bool = False
    grows: bool = False
    renews: bool = False
    parts: bool = False
    single: bool = False
    together: bool = False
    of_group: bool = False
    further: bool = False
    deadline: float = 60.0
    works_on_disk: bool = False
    before: tuple[str, ...] = ()
    after: tuple[str, ...] = ()

    @property
    def serves(self) -> bool:
        """Whether clients notice at once if the layer is not Up. Without a layer below a cluster's mount, clients may
        go on for a time."""
        return self.single or self.name in ("mount", *FILE_SERVER_LAYERS)


FILE_SERVER_LAYERS = ("ctdb", "samba", "addresses", "nfs")
"""Layers that hand files to clients."""


# fmt: off
DRBD: tuple[LayerSpec, ...] = (
    #         layer     needs  starting it                                       why
    LayerSpec("config", (), "write the resource file", "DRBD reads its resource from a file", file=True),
    LayerSpec("module", (), "load the kernel module", "nothing works without it", file=True),
    LayerSpec("boot",   (), "take DRBD's own units out of the boot", "a boot-time `drbdadm up` can discard data before anyone looked", file=True),
    LayerSpec("port",   (), "let the peer in through the firewall", "a firewall is active and keeps it out", file=True),
)
# fmt: on

# fmt: off
MODERN: tuple[LayerSpec, ...] = (
    LayerSpec("packages",  (), "", "the programs of the stack have to be there", votes=True),
    LayerSpec("files",     ("packages",), "write the cluster's files", "corosync, dlm, LVM and Samba read what they do from files", file=True, votes=True),
    LayerSpec("authkey",   ("packages",), "write the cluster's key", "only who has the key may be a member", file=True, copied=True, votes=True),
    LayerSpec("corosync",  ("files", "authkey"), "start corosync and wait for quorum", "membership: without quorum nobody may lock", "stop corosync", renews=True, holds_role=True, votes=True),
    LayerSpec("dlm",       ("corosync",), "start the lock manager", "GFS2 and LVM lock through it", "stop the lock manager", holds_role=True),
    LayerSpec("lvmlockd",  ("dlm",), "start LVM's lock daemon", "a shared volume group is locked through it", "stop LVM's lock daemon"),
    LayerSpec("vg",        ("lvmlockd",), "create the shared volume group", "the disk is blank, and will hold the file system", volume=True, data=True, once=True, of_group=True),
    LayerSpec("lockspace", ("lvmlockd", "vg"), "start the volume group's locks", "the group is shared", "stop the volume group's locks", volume=True, data=True, of_group=True),
    LayerSpec("disks",     ("lockspace",), "add the further disks to the volume group", "cluster.toml names them, and they are blank", volume=True, data=True, once=True, of_group=True, further=True),
    LayerSpec("lv",        ("lockspace",), "create the logical volume", "the group has none of that name", volume=True, data=True, once=True),
    LayerSpec("active",    ("lockspace", "lv"), "activate the logical volume, shared", "both nodes use it", "deactivate the logical volume", volume=True, data=True),
    LayerSpec("gfs2",      ("active",), "make the GFS2 file system", "the volume is blank", volume=True, data=True, once=True, deadline=300.0, works_on_disk=True),
    LayerSpec("mount",     ("active", "gfs2"), "mount the file system", "it is to be served", "unmount the file system", volume=True, data=True, deadline=240.0, works_on_disk=True),
    LayerSpec("extended",  ("active", "disks"), "enlarge the logical volume", "cluster.toml wants it larger", volume=True, data=True, copied=True, grows=True),
    LayerSpec("grown",     ("mount", "extended"), "grow the file system", "its volume has room that it does not use", volume=True, data=True, joint=True, grows=True, deadline=300.0, works_on_disk=True),
)
# fmt: on
"""What carries the shares. What serves them follows: one of SAMBA_LAYERS, all needing the mounts."""

# fmt: off
SAMBA_LAYERS: dict[str, tuple[LayerSpec, ...]] = {
    "none": (),
    "plain": (
        LayerSpec("samba", ("mount",), "start smbd", "the shares are served", "stop smbd", parts=True, deadline=120.0, works_on_disk=True),
    ),
    "ctdb": (
        LayerSpec("ctdb", ("mount",), "start ctdb and wait until it is healthy", "the nodes' smbd share their locks through it", "stop ctdb",
                  parts=True, deadline=120.0),
        LayerSpec("samba", ("ctdb",), "start smbd", "the shares are served", "stop smbd", parts=True, deadline=120.0, works_on_disk=True),
    ),
}
# fmt: on
ADDRESSES = LayerSpec(
    "addresses",
    ("samba",),
    "let ctdb put addresses here",
    "clients find the shares there",
    "move the addresses to the other node",
    parts=True,
    deadline=120.0,
    works_on_disk=True,
)
"""With `addresses` in [samba]. It stops before smbd, so that clients take their open files along."""
NFS = LayerSpec(
    "nfs", ("mount",), "start the NFS server", "the exports are served", "stop the NFS server", works_on_disk=True
)

# fmt: off
RHCS: tuple[LayerSpec, ...] = (
    LayerSpec("packages",  (), "", "the programs of the stack have to be there"),
    LayerSpec("hosts",     (), "", "cman finds its addresses by the nodes' names"),
    LayerSpec("files",     ("packages",), "write the cluster's files", "cman, clvmd and Samba read what they do from files", file=True),
    LayerSpec("lvmconf",   ("packages",), "have LVM lock through the cluster, and hide DRBD's disks from it", "an LVM without the cluster's locks, or one that uses the disk below DRBD, damages the shared data", file=True),
    LayerSpec("cman",      ("hosts", "files"), "start cman and wait for quorum", "all nodes start together, because a node that starts alone would switch the other one off", "stop cman", holds_role=True, together=True, deadline=180.0),
    LayerSpec("version",   ("cman",), "tell the running cluster of its new cluster.conf", "it uses the old one until it is told", together=True),
    LayerSpec("fenced",    ("cman",), "join the fence domain", "if a node is lost, the other one waits until it has been switched off", "leave the fence domain", holds_role=True, deadline=120.0),
    LayerSpec("clvmd",     ("fenced", "lvmconf"), "start clvmd", "both nodes' LVM lock through it", "stop clvmd"),
    LayerSpec("vg",        ("clvmd",), "create the shared volume group", "the disk is blank, and will hold the file system", volume=True, data=True, once=True),
    LayerSpec("lv",        ("clvmd", "vg"), "create the logical volume", "the group has none of that name", volume=True, data=True, once=True),
    LayerSpec("active",    ("clvmd", "lv"), "activate the logical volume, shared", "both nodes use it", "deactivate the logical volume", volume=True, data=True),
    LayerSpec("gfs2",      ("active",), "make the GFS2 file system", "the volume is blank", volume=True, data=True, once=True, deadline=300.0, works_on_disk=True),
    LayerSpec("mount",     ("active", "gfs2"), "mount the file system", "it is to be served", "unmount the file system", volume=True, data=True, deadline=240.0, works_on_disk=True),
    LayerSpec("rgmanager", ("mount",), "start rgmanager", "it looks after the cluster's services", "stop rgmanager"),
)
# fmt: on
"""Fedora 14 and RHEL 6: cman carries corosync, fenced and dlm_controld; clvmd locks for LVM. A volume group's locks are
clvmd's, so there is no lockspace to start for each."""

# fmt: off
SERVICE: tuple[LayerSpec, ...] = (
    LayerSpec("packages",  (), "", "the service's units and its network have to be there", volume=True, single=True),
    LayerSpec("sealed",    (), "protect the empty mount point", "what is written there while nothing is mounted would be on one node only", volume=True),
    LayerSpec("formatted", ("packages",), "make the file system", "the disk is blank", volume=True, data=True, once=True, deadline=300.0, works_on_disk=True),
    LayerSpec("group",     ("formatted",), "activate the volume group", "it lies on DRBD's device", "deactivate the volume group", volume=True, data=True, single=True, parts=True),
    LayerSpec("mount",     ("group",), "mount the file system", "it is to be served", "unmount the file system", volume=True, data=True, single=True, deadline=240.0, works_on_disk=True),
    LayerSpec("units",     ("mount",), "start the service's units", "they serve what is mounted", "stop the service's units", volume=True, data=True, single=True, parts=True, deadline=300.0, works_on_disk=True),
    LayerSpec("address",   ("units",), "add the service's address", "clients find the service there", "remove the service's address", volume=True, data=True, single=True, parts=True, works_on_disk=True),
)
# fmt: on
"""What moves with the Primary role, for each service. The address comes last and goes first, so that clients wait
instead of being refused."""
FENCE_FILES_LAYER = LayerSpec(
    "files", (), "write the cluster's files", "a take-over needs them to make sure that the lost node is off", file=True
)
"""Beside services, on both nodes."""
SETTINGS_LAYER = LayerSpec(
    "settings", (), "write the file server's settings", "both nodes have to serve the same", file=True
)
"""Beside a service with shares or exports, on both nodes. Nothing that serves needs it, so a node with older
settings still takes over."""

# fmt: off
FILE_SERVER_ROWS: tuple[LayerSpec, ...] = (
    LayerSpec("users", ("mount", "ctdb"), "give the node the pair's users, passwords and SID", "clients have the same rights on both nodes", before=("samba",), deadline=300.0, works_on_disk=True),
    LayerSpec("domain", ("users",), "give Samba the domain's settings, if the pair has joined", "`orchestrate domain join` lets the domain's users in", before=("samba",), deadline=180.0),
    LayerSpec("winbind", ("samba",), "start winbind", "it knows the domain's users", "stop winbind", before=("addresses",)),
    LayerSpec("shares", ("samba", "settings"), "make the shares' folders, and apply their rights", "cluster.toml describes them", works_on_disk=True),
    LayerSpec("exports", ("nfs", "address", "addresses"), "export the folders over NFS", "cluster.toml describes them", works_on_disk=True),
)
# fmt: on
"""Layers that cluster.toml switches on, above GFS2 or in a service. `before`: the layers that then need this one."""


def with_file_server_rows(specs: tuple[LayerSpec, ...], names: Collection[str]) -> tuple[LayerSpec, ...]:
    """Return `specs` with the named rows of FILE_SERVER_ROWS added. A row's references to layers that the cluster lacks
    are left out. In a service, a row moves with the mount, and `units` stands for the servers."""
    moves = any(one.single for one in specs)
    meant = {"samba": "units", "nfs": "units"} if moves else {}
    beside = (SETTINGS_LAYER,) if moves else ()
    for row in (one for one in FILE_SERVER_ROWS if one.name in names):
        needs, before = ({meant.get(name, name) for name in listed} for listed in (row.needs, row.before))
        new = evolve(row, needs=tuple(one.name for one in (*beside, *specs) if one.name in needs))
        at = next((at for at, one in enumerate(specs) if one.name in before), len(specs))
        above = (evolve(one, needs=(*one.needs, row.name)) if one.name in before else one for one in specs[at:])
        specs = (*specs[:at], evolve(new, volume=True, data=True, single=True) if moves else new, *above)
    readers = (*names, "units") if moves and names else ()
    return tuple(evolve(one, after=(SETTINGS_LAYER.name,)) if one.name in readers else one for one in specs)


@frozen(eq=False)
class StackProfile:
    """One kind of stack. `layers`: those that carry the data; what serves it is added from cluster.toml."""

    name: str
    layers: tuple[LayerSpec, ...]
    before_promote: tuple[str, ...] = ()  # layers that have to be Up before a node becomes Primary
    membership: str = ""  # the layer that knows who is a member, and whether they may go on
    fails_over: bool = False  # one node serves, and the other one takes over
    sysv: bool = False  # Fedora 14 and RHEL 6: init scripts, cman, and no CTDB


MODERN_PROFILE = StackProfile("modern", MODERN, ("corosync", "dlm"), "corosync")
RHCS_PROFILE = StackProfile("rhcs", RHCS, ("cman", "fenced"), "cman", sysv=True)
SERVICE_PROFILE = StackProfile("service", SERVICE, fails_over=True)
STACKS = {one.name: one for one in (MODERN_PROFILE, RHCS_PROFILE)}
"""What `profile` in cluster.toml chooses from."""

_ROW_NAMES = [row.name for row in FILE_SERVER_ROWS]
PROFILES: dict[str, tuple[LayerSpec, ...]] = {
    "drbd": DRBD,
    "modern": with_file_server_rows((*MODERN, *SAMBA_LAYERS["ctdb"], ADDRESSES, NFS), _ROW_NAMES),
    "rhcs": (*RHCS, *SAMBA_LAYERS["plain"]),
    "service": (FENCE_FILES_LAYER, SETTINGS_LAYER, *with_file_server_rows(SERVICE, _ROW_NAMES)),
}


@cache
def layer_spec_by_name(name: str) -> LayerSpec:
    """The layer of that name; `mount opt` is the layer `mount` of file system opt. Raises KeyError for a layer no
    profile has."""
    for profile in PROFILES.values():
        for layer in profile:
            if layer.name == layer_id(name).kind:
                return layer
    raise KeyError(name)


@frozen
class PlacedLayer:
    """One layer as it stands in one cluster: `needs` name other placed layers; `nodes` are those that have it.

    `resource` is the DRBD resource below a file system's layers, "" for the cluster's own. `also_on`: the further
    resources of its volume group.
    """

    name: str
    spec: LayerSpec
    needs: tuple[str, ...]
    nodes: tuple[str, ...]
    resource: str = ""
    also_on: tuple[str, ...] = ()
    subject: str = ""  # its file system or service

    @property
    def resources(self) -> tuple[str, ...]:
        """Every resource that it stands on."""
        return (self.resource, *self.also_on)


class PlacedLayersByName(TupleByName[PlacedLayer]):
    """Placed layers by their names."""


@frozen
class FileSystemSpec:
    """A file system to be: its name, the DRBD resource it lives on, and the nodes that have a copy of that.

    `sized`: cluster.toml says how large it is to be, so it may have to grow. `also_on`: the resource of each further
    disk of its volume group. `earlier`: the file systems before it in the same group.
    """

    name: str
    resource: str
    nodes: tuple[str, ...]
    sized: bool = False
    also_on: tuple[str, ...] = ()
    earlier: tuple[str, ...] = ()

    def name_of_layer(self, layer: LayerSpec) -> str:
        """What its layer of that kind is called, which may be that of its group; "" if it has none."""
        if (layer.grows and not self.sized) or (layer.further and not self.also_on):
            return ""
        return f"{layer.name} {self.earlier[0] if layer.of_group and self.earlier else self.name}"


@frozen(cache_hash=True)  # what is worked out for a stack is kept by it
class LayerStack:
    """Every layer above (and beside) DRBD in one cluster, lowest first.

    `voters`: those of the nodes that have no storage: they count for the quorum, and never lock, mount or write.
    """

    layers: PlacedLayersByName = field(default=PlacedLayersByName(), converter=PlacedLayersByName)
    nodes: tuple[str, ...] = ()
    arbiter: Arbiter = NO_ARBITER
    accept_no_fencing: bool = False
    owner_fences: bool = field(default=False, kw_only=True)  # dlm.conf is the owner's, and may name fence agents
    voters: tuple[str, ...] = ()
    profile: StackProfile = MODERN_PROFILE
    _needed_by: dict[str, list[str]] = field(init=False, eq=False, repr=False, factory=dict)
    _based_on: dict[str, list[str]] = field(init=False, eq=False, repr=False, factory=dict)
    _below: dict[str, tuple[PlacedLayer, ...]] = field(init=False, eq=False, repr=False, factory=dict)
    _on_resource: dict[str, tuple[PlacedLayer, ...]] = field(init=False, eq=False, repr=False, factory=dict)
    _above: dict[str, tuple[PlacedLayer, ...]] = field(init=False, eq=False, repr=False, factory=dict)

    def __attrs_post_init__(self) -> None:
        for placed in self.layers:
            for resource in placed.resources:
                self._based_on.setdefault(resource, []).append(placed.name)
            for need in placed.needs:
                self._needed_by.setdefault(need, []).append(placed.name)

    def layer_by_name(self, name: str) -> PlacedLayer:
        """The layer of that name. Raises KeyError."""
        return self.layers[self.layers.index_by_name[name]]

    def layers_below(self, name: str) -> tuple[PlacedLayer, ...]:
        """Every layer this one needs, directly or not, lowest first."""
        if name not in self._below:  # asked many times at every event
            self._below[name] = self._transitive_layers(
                self.layer_by_name(name).needs, lambda one: self.layer_by_name(one).needs
            )
        return self._below[name]

    def layers_above(self, name: str) -> tuple[PlacedLayer, ...]:
        """Every layer that needs this one, directly or not, lowest first."""
        if name not in self._above:
            self._above[name] = self._transitive_layers(
                self._needed_by.get(name, ()), lambda one: self._needed_by.get(one, ())
            )
        return self._above[name]

    def _transitive_layers(
        self, first: Iterable[str], following: Callable[[str], Iterable[str]]
    ) -> tuple[PlacedLayer, ...]:
        """These layers, and all that follow from them, lowest first."""
        found: set[str] = set()
        left = list(first)
        while left:
            name = left.pop()
            if name not in found:
                found.add(name)
                left += following(name)
        return tuple(self.layers[at] for at in sorted(self.layers.index_by_name[name] for name in found))

    def pinned_to_serving_nodes(self, homes: tuple[tuple[str, str], ...]) -> LayerStack:
        """Return this stack with the `single` layers of each resource on the one node that `homes` names for the
        resource."""
        return _pin_layers_to_serving_nodes(self, homes)

    def layers_on_resource(self, resource: str) -> tuple[PlacedLayer, ...]:
        """Every layer that stands on a DRBD resource, itself or through what it needs, lowest first."""
        if resource not in self._on_resource:
            self._on_resource[resource] = self._transitive_layers(
                self._based_on.get(resource, ()), lambda one: self._needed_by.get(one, ())
            )
        return self._on_resource[resource]


@lru_cache(64)  # asked at every event
def _pin_layers_to_serving_nodes(stack: LayerStack, homes: tuple[tuple[str, str], ...]) -> LayerStack:
    nodes = dict(homes)
    layers = tuple(
        evolve(one, nodes=(nodes[one.resource],)) if one.spec.single and one.resource in nodes else one
        for one in stack.layers
    )
    return evolve(stack, layers=layers)


NO_STACK = LayerStack()
"""Of a cluster with DRBD alone."""


def assign_layers_to_nodes(
    specs: tuple[LayerSpec, ...],
    volumes: tuple[FileSystemSpec, ...],
    nodes: tuple[str, ...],
    voters: tuple[str, ...] = (),
) -> tuple[PlacedLayer, ...]:
    """The profile's layers for these file systems: a layer with `volume` once for each; the others once for the
    cluster.

    A cluster's layer that needs a volume's layer needs all of them, and is on the nodes that have one. Of `voters`, who
    are none of `nodes`, it is on all or on none, as it says itself.
    """
    placed: list[PlacedLayer] = []
    for layer in specs:
        if layer.volume:
            placed += [
                _place_layer_for_volume(layer, volume, specs)
                for volume in volumes
                if volume.name_of_layer(layer) == f"{layer.name} {volume.name}"
            ]
        else:
            needs = tuple(name for need in layer.needs for name in _layer_instance_names(need, volumes, specs))
            home = tuple(
                node
                for node in nodes
                if not _depends_on_volume_layer(layer, specs) or any(node in volume.nodes for volume in volumes)
            )
            placed.append(PlacedLayer(layer.name, layer, needs, (*home, *(voters if layer.votes else ()))))
    return tuple(placed)


def _is_per_volume_layer(name: str, specs: tuple[LayerSpec, ...]) -> bool:
    return next(layer.volume for layer in specs if layer.name == name)


def _depends_on_volume_layer(layer: LayerSpec, specs: tuple[LayerSpec, ...]) -> bool:
    """Whether the layer needs a layer of a file system, directly or not."""
    return any(
        _is_per_volume_layer(need, specs)
        or _depends_on_volume_layer(next(one for one in specs if one.name == need), specs)
        for need in layer.needs
    )


def _layer_instance_names(
    need: str, volumes: tuple[FileSystemSpec, ...], specs: tuple[LayerSpec, ...]
) -> tuple[str, ...]:
    return tuple(f"{need} {volume.name}" for volume in volumes) if _is_per_volume_layer(need, specs) else (need,)


def _place_layer_for_volume(layer: LayerSpec, volume: FileSystemSpec, specs: tuple[LayerSpec, ...]) -> PlacedLayer:
    lower = (next(one for one in (*specs, SETTINGS_LAYER) if one.name == need) for need in layer.needs)
    needs = tuple(filter(None, (volume.name_of_layer(one) if one.volume else one.name for one in lower)))
    if layer.name == "lv" and volume.earlier:  # the last one may take all that is free
        needs += (f"lv {volume.earlier[-1]}",)
    also_on = tuple(dict.fromkeys(name for name in volume.also_on if name != volume.resource))
    return PlacedLayer(f"{layer.name} {volume.name}", layer, needs, volume.nodes, volume.resource, also_on, volume.name)


def specs_without_layer(specs: tuple[LayerSpec, ...], name: str) -> tuple[LayerSpec, ...]:
    """Return the profile without one layer. Layers that needed the removed layer inherit its needs."""
    gone = next(layer for layer in specs if layer.name == name)
    return tuple(
        evolve(
            layer,
            needs=tuple(
                dict.fromkeys(one for need in layer.needs for one in (gone.needs if need == name else (need,)))
            ),
        )
        for layer in specs
        if layer.name != name
    )


def unclustered_samba_warning(stack: LayerStack | None) -> str:
    """Return the warning about two smbd that share no locks; "" if the stack has no such pair."""
    samba = None if stack is None else stack.layers.find("samba")
    if stack is None or samba is None or "ctdb" in stack.layers.index_by_name or len(samba.nodes) < 2:
        return ""
    return (
        "two plain smbd serve one file system without sharing locks, so two users can write to one file and overwrite "
        "each other's work"
    )
