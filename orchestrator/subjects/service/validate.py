"""Finds mistakes in the sections [service.NAME], and fills in the defaults that they imply."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator

from attrs import evolve

from orchestrator.config.sections import Config
from orchestrator.config.stack_sections import LVM_NAME
from orchestrator.config.unfit_characters import mount_path_problems
from orchestrator.subjects.fencing.section import FenceSection
from orchestrator.subjects.service.section import FILE_SYSTEMS, ServiceSection, check_section_problems
from states.model.distributions import full_systemd_unit_name
from states.model.mount_point import system_folder_problems

NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_-]{0,29}")
UNIT = re.compile(r"[A-Za-z0-9][A-Za-z0-9:_.@\\-]{0,200}")
MOST_INTERFACE = 15
"""Characters of a network interface's name."""


def mistakes(config: Config) -> Iterator[str]:
    """What is wrong in these sections, each as `key: what was expected`."""
    yield from (
        f"service.{name}{text}"
        for name, section in config.service.items()
        for text in _single_service_problems(config, name, section)
    )
    if config.has_services and config.has_gfs2:
        first = next(iter(config.service))
        yield (
            f"service.{first}: a cluster with a [filesystem.NAME] serves from both nodes at once. Write a cluster.toml "
            "of its own for a service that one node serves"
        )
    yield from _clashes_between_services(config)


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
    yield from mount_path_problems(section.mount) if section.mount else ()
    yield from system_folder_problems(section.mount)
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


def with_defaults(config: Config) -> Config:
    """Fill in the defaults that services imply: a service's resource has one Primary, and a node without a fence agent
    is switched off by hand."""
    used = {one.resource for one in config.service.values() if "primaries" not in config.given.get(one.resource, ())}
    if not config.has_services or config.has_gfs2:
        return config
    return evolve(
        config,
        resource={name: evolve(one, primaries=1) if name in used else one for name, one in config.resource.items()},
        given={name: keys | {"primaries"} if name in used else keys for name, keys in config.given.items()},
        node={name: evolve(one, fence=one.fence or FenceSection("manual")) for name, one in config.node.items()},
    )
