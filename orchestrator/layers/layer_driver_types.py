"""The values with which a folder describes its layers, and the profile that several such folders make together.

`states/model/profiles.py` says which layers exist and what they need. A `Subject` says how they are read, started and
stopped on a node.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from functools import cached_property

from attrs import field, frozen

from orchestrator.config import Config
from orchestrator.config.mount_options import is_sync_unwanted, options_for_shares
from orchestrator.config.stack_sections import lvm_size_in_bytes
from orchestrator.layers.node_file import NodeFile
from orchestrator.text.output_sections import OutputSections
from states.model.distributions import full_systemd_unit_name
from states.model.facts import ClusterFacts, LayerFact
from states.model.goal import Step
from states.model.step_definition import StepKind


@frozen
class DrbdDisk:
    """A volume of a resource on one node. `name`: as `also_on` spells it."""

    name: str
    minor: int
    disk: str


@frozen
class ExpectedVolume:
    """A file system as it is to be: GFS2's table is `cluster:name`, the device below everything is `/dev/drbdMINOR`.

    `size`: of its volume in bytes, 0 where cluster.toml does not say it. `further`: the other disks that its group has
    to have. `possible`: every DRBD device of cluster.toml, onto which somebody may have extended it.
    """

    name: str
    vg: str
    lv: str
    mount: str
    minor: int
    disk: str
    table: str
    size: int = 0
    further: tuple[DrbdDisk, ...] = ()
    possible: tuple[DrbdDisk, ...] = ()
    may_be_larger: bool = False  # it has grown with the disks


@frozen
class ExpectedService:
    """A service as it is to be on one node. `address`: without its prefix. `units`: as systemd's files are called.
    `group`: the volume group on DRBD's device; `volume`: the device of the volume that is mounted. `writes`: it is not
    to be mounted read-only."""

    name: str
    minor: int
    disk: str
    mount: str
    address: str
    interface: str
    units: tuple[str, ...]
    group: str = ""
    volume: str = ""
    writes: bool = True
    node: str = ""
    address_first: bool = False
    options_for_shares: tuple[str, ...] = ()
    is_sync_unwanted: bool = False
    has_shares: bool = False

    @property
    def device_to_mount(self) -> str:
        """What is mounted."""
        return self.volume or f"/dev/drbd{self.minor}"


def expected_volume(config: Config, name: str, node: str, possible: tuple[DrbdDisk, ...]) -> ExpectedVolume:
    """One file system as it has to be on a node. `possible`: see `drbd_disks_on`."""
    section = config.filesystem[name]
    vg, lv = config.lvm_group_and_volume(name)
    minor, disk = config.minor_of(section.resource, node), config.backing_disk_of(section.resource, node)
    size = lvm_size_in_bytes(section.size) or 0
    named = {one.removesuffix("/0") for one in config.further_disks(name)}
    further = tuple(one for one in possible if one.name in named)
    table = f"{config.cluster.name}:{name}"
    return ExpectedVolume(
        name, vg, lv, section.mount, minor, disk, table, size, further, possible, config.grows_with_disks
    )


def drbd_disks_on(config: Config, node: str) -> tuple[DrbdDisk, ...]:
    """Return every volume of every resource, as this node has it."""
    return tuple(
        DrbdDisk(f"{resource}/{place.number}" if place.number else resource, place.minor, place.disk)
        for resource in config.resource
        for place in config.resource_placement(resource, node).volumes
    )


def expected_service(config: Config, name: str, node: str) -> ExpectedService:
    """One service as it has to be on a node."""
    section = config.service[name]
    minor = config.minor_of(section.resource, node)
    return ExpectedService(
        name,
        minor,
        config.backing_disk_of(section.resource, node),
        section.mount,
        section.address.partition("/")[0],
        section.interface,
        tuple(map(full_systemd_unit_name, section.units)),
        section.vg,
        section.device_to_mount(minor) if section.lv else "",
        writes="ro" not in section.options.split(","),
        node=node,
        address_first=section.address_first,
        options_for_shares=options_for_shares(config, name),
        is_sync_unwanted=is_sync_unwanted(config, name),
        has_shares=name == config.samba_service,
    )


@frozen
class StepContext:
    """What a step needs to know to be written down for a node."""

    config: Config
    facts: ClusterFacts
    firewall: str  # the node's firewall as last looked at
    authkey: str = field(default="", repr=False)  # the cluster's key as some node has it, base64; "" where none does


Call = tuple[str, ...]
"""A function of the scripts on a node, with its arguments."""


@frozen
class ExpectedStack:
    """What one node's look is compared with. `layers`: names of the layers that this node has. `services`: their
    daemons."""

    profile: Profile = field(repr=False)
    config: Config = field(repr=False)
    node: str
    layers: tuple[str, ...]
    services: tuple[str, ...]
    programs: tuple[str, ...]
    files: tuple[NodeFile, ...]
    volumes: tuple[ExpectedVolume, ...]
    moving: tuple[ExpectedService, ...]  # what one node serves: [service.NAME]


@frozen
class LayerStep:
    """A step that starts or stops a layer. `instance`: the name of its file system or service, else ""."""

    step: Step
    context: StepContext
    profile: Profile
    instance: str

    @property
    def config(self) -> Config:
        """The cluster's cluster.toml."""
        return self.context.config


FactReader = Callable[[str, OutputSections, ExpectedStack], LayerFact]
"""Reads the layer of this name, such as "mount opt", from a look."""
StepCall = Callable[[LayerStep], Call]


def call(function: str) -> StepCall:
    """A step that is a function on the node without arguments."""
    return lambda _: (function,)


@frozen
class LayerDriver:
    """How one kind of layer is read, started and stopped. `daemon`: its unit or process, which a look asks for and a
    supervisor watches. `scripts`: files below `orchestrator/` that are sent with each of its steps but the stop.
    `look_call`: made where a node has the layer. `further`: its steps beside start and stop."""

    read: FactReader
    start: StepCall | None = None
    stop: StepCall | None = None
    daemon: str = ""
    scripts: tuple[str, ...] = ()
    look_call: Call = ()
    further: Mapping[StepKind, StepCall] = field(factory=dict, hash=False)


def _return_empty_tuple(*_: object) -> tuple[()]:
    return ()


@frozen
class Subject:
    """All that one folder of `orchestrator/subjects` knows about its layers."""

    layers: Mapping[str, LayerDriver] = field(factory=dict)
    look_script: str = ""
    act_script: str = ""
    look_calls: Callable[[ExpectedStack], Iterable[Call]] = _return_empty_tuple
    files: Callable[[Config, str], Iterable[NodeFile]] = _return_empty_tuple
    """The files of one node."""
    programs: Callable[[Config, str], Iterable[str]] = _return_empty_tuple
    """The programs and libraries that one node needs. `states/model/distributions.py` has their packages."""
    boot_links: Callable[[ExpectedStack], Iterable[str]] = _return_empty_tuple
    """Patterns for the node's shell, of links by which a boot would start the layers."""
    boot_link_calls: Callable[[ExpectedStack], Iterable[Call]] = _return_empty_tuple
    """Calls that find further such links on the node."""
    missing_programs: Callable[[OutputSections, ExpectedStack], Iterable[str]] = _return_empty_tuple
    """Programs that a look shows to be missing, beside those of `programs`."""
    hung_since: Callable[[OutputSections], float | None] = lambda _: None
    """The node's uptime when its layers began to hang, if a look shows that."""


def systemd_wants_symlink_patterns(*units: str) -> tuple[str, ...]:
    """The links by which a boot starts these units, each given with its kind."""
    patterns = (unit.replace("\\", r"\\") for unit in units)  # a pattern for the node's shell, as `*` is
    return tuple(f"/etc/systemd/system/*.wants/{pattern}" for pattern in patterns)


@frozen(eq=False)
class Profile:
    """The subjects of one kind of cluster, in the order in which they are looked at. `base`: its scripts are sent
    first, so that those of this profile can call and replace their functions."""

    name: str
    subjects: tuple[Subject, ...]
    base: Profile | None = None
    reboot_command: Call = ("systemctl", "reboot")

    @cached_property
    def drivers(self) -> dict[str, LayerDriver]:
        """The driver of each kind of layer, by the kind's name."""
        return {kind: driver for subject in self.subjects for kind, driver in subject.layers.items()}

    @cached_property
    def look_scripts(self) -> tuple[str, ...]:
        """The functions that look: those of the base, then its own."""
        own = "\n".join(subject.look_script for subject in self.subjects)
        return (*(self.base.look_scripts if self.base else ()), own)

    @cached_property
    def act_scripts(self) -> tuple[str, ...]:
        """The functions that start and stop: those of the base, then its own."""
        own = "\n".join(subject.act_script for subject in self.subjects)
        return (*(self.base.act_scripts if self.base else ()), own)

    def hung_since(self, sections: OutputSections) -> float | None:
        """The first answer of its subjects, or of those of its base."""
        subjects = (*self.subjects, *(self.base.subjects if self.base else ()))
        return next((at for subject in subjects if (at := subject.hung_since(sections)) is not None), None)

    def files(self, config: Config, node: str) -> tuple[NodeFile, ...]:
        """Every file of the layers on one node, except the cluster's key."""
        return tuple(file for subject in self.subjects for file in subject.files(config, node))

    def programs(self, config: Config, node: str) -> tuple[str, ...]:
        """The programs and libraries that one node needs."""
        return tuple(program for subject in self.subjects for program in subject.programs(config, node))
