"""The sections [service.NAME] of cluster.toml: what one node serves from a DRBD resource, and the other one takes
over."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator
from typing import Annotated

from attrs import Factory, evolve, frozen

from orchestrator.text.durations import SECONDS
from orchestrator.text.number_range import PORT, Range
from states.model.distributions import full_systemd_unit_name
from states.model.profiles import (
    SERVICE,
    LayerSpec,
    specs_without_layer,
)
from states.model.running_config import ServicePart

URL = re.compile(
    r"(?P<scheme>https?)://(?P<host>[A-Za-z0-9.-]+|\[[0-9A-Fa-f:.]+\])(:(?P<port>[0-9]{1,5}))?(?P<path>/[!-\[\]-~]*)?"
)


@frozen
class CheckSection:
    """[service.NAME.check]: What the other node [asks at the service's address](../guide/services.md#service-checks).
    The service needs an `address`."""

    ports: list[int] = Factory(list)
    """Each port has to accept a connection. On 445 and 2049, Samba and NFS also have to answer. Values: TCP ports."""
    urls: list[str] = Factory(list)
    """Each has to answer with a status from 200 to 399. Values: `http://` or `https://` URLs."""
    commands: list[str] = Factory(list)
    """Each command has to exit with 0. It runs as root on the other node, with the address in `$ADDRESS`. Values: shell
    commands."""
    timeout: Annotated[int, SECONDS, Range(1, 120)] = 5
    """The time limit for each answer."""
    grace: Annotated[int, SECONDS, Range(0, 86400)] = 60
    """How long the units may need after their start until the checks pass."""
    automatic: bool = True
    """Also ping the address, and test Samba and NFS if they are among the `units`. Values: boolean."""

    @property
    def has_explicit_checks(self) -> bool:
        """Whether cluster.toml names a port, a URL or a command to check."""
        return bool(self.ports or self.urls or self.commands)


def check_section_problems(section: CheckSection, address: str) -> Iterator[str]:
    """What is wrong in the section, each as `.key: what was expected`."""
    if section.has_explicit_checks and not address:
        yield ".check: checks are asked at the service's address, so `address` was expected, too"
    for port in section.ports:
        if not PORT.has(port):
            yield f".check.ports: a port from 1 to 65535 was expected, found {port}"
    for url in section.urls:
        found = URL.fullmatch(url)
        if found is None or not PORT.has(int(found["port"] or 80)):
            yield f'.check.urls: a URL without a user was expected, such as "http://192.0.2.50/health", found {url!r}'
    for command in section.commands:
        if not command.strip() or not command.isprintable():
            yield (
                '.check.commands: a command on one line was expected, such as "pg_isready -h $ADDRESS", found '
                f"{command!r}"
            )


FILE_SYSTEMS = ("ext4", "xfs", "btrfs")


@frozen
class ServiceSection:
    """[service.NAME]: What [one node serves](../guide/services.md), and the other one takes over. `NAME` has at most 30
    characters: letters, digits, `_`, `-`. For its resource, the default of `primaries` is 1. Each service needs a
    resource of its own, and `mount` or `units`."""

    resource: str
    """The service runs where this resource is Primary. Values: a [resource.NAME]."""
    mount: str = ""
    """Where its file system is mounted. Delete its line from `/etc/fstab`. Values: absolute path."""
    address: str = ""
    """The address that moves with the service. Each move is announced to the other machines in that network. Values:
    address/prefix, IPv4 or IPv6."""
    units: list[str] = Factory(list)
    """Started in this order, stopped in reverse. A name without a suffix means a `.service`.
    [Some names differ](layers.md#packages-and-units-of-each-distribution) between distributions. Values: systemd
    units."""
    prefer: str = ""
    """The node on which the service starts if it is not running anywhere. Empty: the first node. Values: node name."""
    options: str = ""
    """As in mount(8). Values: mount options."""
    type: str = "ext4"
    """The file system that `up` makes on a blank disk. An existing file system is used as it is. Values: `"ext4"`,
    `"xfs"`, `"btrfs"`."""
    interface: str = ""
    """The interface for the address. Empty: the interface that is in the address's network. Values: network
    interface."""
    vg: str = ""
    """A group that lies [on DRBD's device](../guide/services.md#lvm-above-drbd). All its volumes are active where the
    service runs. Values: volume group."""
    lv: str = ""
    """The volume of `vg` that is mounted on `mount`. Values: logical volume."""
    size: str = ""
    """The minimum size of `lv`. `up` [grows](../guide/storage.md#growing-a-file-system) the volume and its file system.
    Values: a size in M, G or T."""
    address_first: bool = False
    """Add the address before the units start, for [programs that listen on it](../guide/services.md#the-address).
    Values: boolean."""
    check: CheckSection = Factory(CheckSection)
    reset_connections: bool = True
    """Keep the list of the address's connections in the mount, and [reset them](../guide/services.md#old-connections)
    after a move or a take-over. Values: boolean."""
    trials: list[str] = Factory(list)
    """With `on_nodes`, the standby is [ready](../guide/two-servers.md#is-the-other-node-ready) only if each command
    exits with 0 there. They run as root. Values: shell commands."""

    def device_to_mount(self, minor: int) -> str:
        """Return the device that the service mounts, as the kernel lists it."""
        return (
            f"/dev/mapper/{self.vg.replace('-', '--')}-{self.lv.replace('-', '--')}" if self.lv else f"/dev/drbd{minor}"
        )


def mount_unit_name(mount: str) -> str:
    """The unit by which systemd knows a mount (systemd-escape(1))."""
    escaped = re.sub(rb"^\.|[^\w/:.]", lambda found: b"\\x%02x" % found[0][0], mount.strip("/").encode())
    return f"{escaped.decode().replace('/', '-')}.mount"


def service_layer_specs(section: ServiceSection, *, made: bool) -> tuple[LayerSpec, ...]:
    """The layers that this service has. `made`: its file system exists."""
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
    """Swap the layers of the units and the address, so that the address starts first."""
    units, address = (next(one for one in specs if one.name == name) for name in ("units", "address"))
    swapped = {"units": evolve(address, needs=units.needs), "address": evolve(units, needs=("address",))}
    return tuple(swapped.get(one.name, one) for one in specs)


def parts_in_start_order(section: ServiceSection) -> tuple[ServicePart, ...]:
    """The parts in the order in which they start. The address is spelled as `ip` prints it."""
    address = str(ipaddress.ip_interface(section.address)) if section.address else ""
    found = (
        ("group", section.vg),
        ("mount", section.mount),
        *(("units", full_systemd_unit_name(unit)) for unit in section.units),
        ("address", address),
    )
    return tuple(ServicePart(kind, name) for kind, name in found if name)
