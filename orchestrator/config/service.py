"""The sections [service.NAME] of cluster.toml: what one node serves from a DRBD resource, and the other one takes
over."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator
from typing import TYPE_CHECKING

from attrs import Factory, evolve, frozen

from orchestrator.config.service_checks import CheckSection, check_section_problems
from orchestrator.config.stack_sections import LVM_NAME, FenceSection
from states.model.goal import Direction, Goal
from states.model.profiles import (
    FENCE_FILES_LAYER,
    SERVICE,
    FileSystemSpec,
    LayerSpec,
    LayerStack,
    PlacedLayer,
    place_layers,
    specs_without_layer,
)

if TYPE_CHECKING:
    from orchestrator.config.sections import Config

NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_-]{0,29}")
UNIT = re.compile(r"[A-Za-z0-9][A-Za-z0-9:_.@\\-]{0,200}")
KINDS = ("service", "socket", "target", "timer", "mount", "path", "slice", "scope", "swap", "automount")
"""What the name of a unit may end with; without such an end it is a service."""
FILE_SYSTEMS = ("ext4", "xfs", "btrfs")
MOST_INTERFACE = 15
"""Characters of a network interface's name."""


@frozen
class ServiceSection:
    """[service.NAME]: what moves with the Primary role of one resource. `type`: the file system that is made on a blank
    disk; what is there is used as it is. `prefer`: where it starts if it runs nowhere. `vg`: a volume group on DRBD's
    device; `lv`: its volume to mount. `address_first`: the units listen on the address, so it has to be there before
    they start."""

    resource: str
    mount: str = ""
    address: str = ""
    units: list[str] = Factory(list)
    prefer: str = ""
    options: str = ""
    type: str = "ext4"
    interface: str = ""
    vg: str = ""
    lv: str = ""
    address_first: bool = False
    check: CheckSection = Factory(CheckSection)

    def device_to_mount(self, minor: int) -> str:
        """What is mounted, as the kernel lists it."""
        return (
            f"/dev/mapper/{self.vg.replace('-', '--')}-{self.lv.replace('-', '--')}" if self.lv else f"/dev/drbd{minor}"
        )


def full_systemd_unit_name(unit: str) -> str:
    """A unit with its kind, as systemd's files are called."""
    return unit if unit.rpartition(".")[2] in KINDS else f"{unit}.service"


def service_of_resource(config: Config, resource: str) -> tuple[str, ServiceSection] | None:
    """The service that moves with a resource, with its name."""
    return next(((name, one) for name, one in config.service.items() if one.resource == resource), None)


def floating_ip_of_resource(config: Config, resource: str) -> str:
    """What clients of the service on this resource connect to, without its prefix; "" if nothing is written."""
    found = service_of_resource(config, resource)
    return "" if found is None else found[1].address.partition("/")[0]


def apply_service_defaults(config: Config) -> Config:
    """What a service settles elsewhere in the file: its resource has one Primary, and a node without a fence agent is
    switched off by hand."""
    used = {one.resource for one in config.service.values() if "primaries" not in config.given.get(one.resource, ())}
    if not config.service or config.filesystem:
        return config
    return evolve(
        config,
        resource={name: evolve(one, primaries=1) if name in used else one for name, one in config.resource.items()},
        given={name: keys | {"primaries"} if name in used else keys for name, keys in config.given.items()},
        node={name: evolve(one, fence=one.fence or FenceSection("manual")) for name, one in config.node.items()},
    )


def service_layer_stack(config: Config, *, made: bool = False) -> LayerStack:
    """The layers of all services. Each could be on both nodes; where it is to be, the nodes' roles say. `made`: there
    are file systems, and no node has to be asked whether its disk is blank."""
    layers = [PlacedLayer(FENCE_FILES_LAYER.name, FENCE_FILES_LAYER, (), config.storage_nodes)]
    for name, section in config.service.items():
        layers += place_layers(
            _service_layer_specs(section, made=made),
            (FileSystemSpec(name, section.resource, config.storage_nodes[:2]),),
            config.storage_nodes,
        )
    return LayerStack(
        tuple(layers),
        config.node_names,
        config.fencing_mode,
        config.cluster.accept_no_fencing,
        config.quorum_only_nodes,
        profile="service",
    )


def goal_for_service_move(config: Config, name: str, to: str = "") -> Goal:
    """One service up on one node, and everything else as it is. `to`: "" for where it runs."""
    goal, resource = config.build_goal(Direction.UP), config.service[name].resource
    wanted = next(one for one in goal.resources if one.name == resource)
    first, second = wanted.nodes
    wanted = evolve(wanted, nodes=(second, first) if to == second else (first, second), to=to)
    stack = service_layer_stack(config, made=True)
    layers = tuple(one for one in stack.layers if one.resource in ("", resource))
    return evolve(goal, resources=(wanted,), stack=evolve(stack, layers=layers))


def _service_layer_specs(section: ServiceSection, *, made: bool) -> tuple[LayerSpec, ...]:
    specs = _order_address_before_units(SERVICE) if section.address_first else SERVICE
    nowhere = not section.mount
    absent = {
        "sealed": made or nowhere,
        "formatted": made or nowhere or section.vg,
        "group": not section.vg,
        "mount": nowhere,
        "units": not section.units,
        "address": not section.address,
    }
    for layer in (name for name, gone in absent.items() if gone):
        specs = specs_without_layer(specs, layer)
    return specs


def _order_address_before_units(specs: tuple[LayerSpec, ...]) -> tuple[LayerSpec, ...]:
    """The same layers, with the units and the address in each other's place."""
    units, address = (next(one for one in specs if one.name == name) for name in ("units", "address"))
    swapped = {"units": evolve(address, needs=units.needs), "address": evolve(units, needs=("address",))}
    return tuple(swapped.get(one.name, one) for one in specs)


# -- mistakes ----------------------------------------------------------------------------------------------------------


def service_problems(config: Config) -> list[str]:
    """What is wrong in these sections, each as `key: what was expected`."""
    found = [
        f"service.{name}{text}"
        for name, section in config.service.items()
        for text in _single_service_problems(config, name, section)
    ]
    if config.service and config.filesystem:
        first = next(iter(config.service))
        found.append(
            f"service.{first}: a cluster with a [filesystem.NAME] serves from both nodes at once. Write a cluster.toml "
            "of its own for a service that one node serves"
        )
    return found + list(_clashes_between_services(config))


def _single_service_problems(config: Config, name: str, section: ServiceSection) -> Iterator[str]:
    if not NAME.fullmatch(name):
        yield ": a name of at most 30 letters, digits, _ and - was expected"
    if section.resource not in config.resource:
        yield f".resource: there is no resource {section.resource!r}. The resources are {', '.join(config.resource)}"
    elif (
        config.resource[section.resource].primaries != 1 and section.resource not in config.resources_without_disk_keys
    ):
        yield f".resource: one node serves it, so primaries = 1 was expected in [resource.{section.resource}]"
    if not (section.mount or section.units):
        yield ": `mount` or `units` was expected, or both"
    if section.mount and (not re.fullmatch(r"/[A-Za-z0-9_./-]*[A-Za-z0-9_]", section.mount) or ".." in section.mount):
        yield f".mount: an absolute path was expected, found {section.mount!r}"
    yield from _address_problems(section)
    yield from _lvm_volume_problems(section)
    yield from check_section_problems(section.check, section.address)
    for unit in section.units:
        if not UNIT.fullmatch(unit):
            yield f'.units: the name of a systemd unit was expected, such as "nfs-server", found {unit!r}'
    if len(set(map(full_systemd_unit_name, section.units))) < len(section.units):
        yield ".units: each unit once was expected"
    if section.prefer and section.prefer not in config.storage_nodes:
        yield (
            f".prefer: there is no node {section.prefer!r} with storage. The nodes are "
            f"{', '.join(config.storage_nodes)}"
        )
    if not re.fullmatch(r"[A-Za-z0-9_=,.:/@+-]*", section.options):
        yield f".options: mount options like noatime,nodiratime were expected, found {section.options!r}"
    if section.type not in FILE_SYSTEMS:
        yield f".type: {', '.join(FILE_SYSTEMS)} was expected, found {section.type!r}"


def _lvm_volume_problems(section: ServiceSection) -> Iterator[str]:
    for key, name in (("vg", section.vg), ("lv", section.lv)):
        if name and not LVM_NAME.fullmatch(name):
            yield f".{key}: a name as `{key}s` prints it was expected, found {name!r}"
    if section.lv and not (section.vg and section.mount):
        yield ".lv: it names the volume of `vg` that is mounted on `mount`, so these two keys were expected, too"
    if section.vg and section.mount and not section.lv:
        yield f".vg: `lv` was expected, too: the volume of {section.vg} that is mounted on {section.mount}"


def _address_problems(section: ServiceSection) -> Iterator[str]:
    try:
        address = ipaddress.ip_interface(section.address) if section.address else None
    except ValueError:
        address = None
    if section.address and (address is None or "/" not in section.address or "%" in section.address):
        yield f'.address: an address with its prefix was expected, such as "192.0.2.50/24", found {section.address!r}'
    elif address is not None and (address.ip.is_loopback or address.ip.is_unspecified or address.ip.is_multicast):
        yield f".address: an address that clients can reach was expected, found {section.address!r}"
    if section.address_first and not section.address:
        yield ".address_first: `address` was expected, too"
    if section.interface and (
        not re.fullmatch(r"[A-Za-z0-9_.-]+", section.interface) or len(section.interface) > MOST_INTERFACE
    ):
        yield f'.interface: the name of a network interface was expected, such as "eth0", found {section.interface!r}'


def _clashes_between_services(config: Config) -> Iterator[str]:
    """What two services cannot share, and addresses that a node has for itself."""
    nodes = {
        address: name
        for name, node in config.node.items()
        for address in (node.address, node.replication_address)
        if address
    }
    seen: dict[tuple[str, str], str] = {}
    for name, section in config.service.items():
        address = section.address.partition("/")[0]
        if address in nodes:
            yield (
                f"service.{name}.address: node {nodes[address]} has {address} for itself. An address that can move was "
                "expected"
            )
        units = [("units", full_systemd_unit_name(unit)) for unit in section.units]
        for key, value in (
            ("resource", section.resource),
            ("mount", section.mount),
            ("address", address),
            ("vg", section.vg),
            *units,
        ):
            owner = seen.setdefault((key, value), name) if value else name
            if owner != name:
                yield f"service.{name}.{key}: service {owner} has {value} already"
