"""The disks, networks, BMC and watchdog of a blank server, from `look_hardware`. Pure."""

from __future__ import annotations

import re
from collections.abc import Sequence
from ipaddress import IPv4Interface, IPv4Network, IPv6Interface, IPv6Network, ip_interface
from itertools import starmap

from attrs import frozen

from orchestrator.text.output_sections import OutputSections
from states.subjects.preparation.steps import DiskDescription

Network = IPv4Network | IPv6Network
STABLE_NAMES = (r"/dev/disk/by-id/(?!wwn-|nvme-eui|nvme-nvme|lvm-)", "/dev/disk/by-id/(?!lvm-)", "/dev/disk/by-path/")
"""The best first: a name with model and serial number is also on the disk's label."""


@frozen
class FoundDisk:
    """A disk that was found on a server. `links`: udev's other names for the disk. `used`: why the disk is not free."""

    device: str
    kib: int
    sector_bytes: int
    links: tuple[str, ...]
    used: str
    about: DiskDescription

    @property
    def stable_name(self) -> str:
        """The best name of the disk that outlasts a boot, or the kernel's name if it has no such name."""
        return next((link for kind in STABLE_NAMES for link in sorted(self.links) if re.match(kind, link)), self.device)


@frozen
class FoundAddress:
    """An IP address that was found on a server. `mbit`: the speed of its card, 0 if that is not known. `is_tunnel`: it
    belongs to a VPN or the like."""

    card: str
    address: IPv4Interface | IPv6Interface
    is_dynamic: bool
    mbit: int
    is_tunnel: bool


@frozen
class Hardware:
    """What was found on one blank server. `bmc_address` is known only if the server has ipmitool. `ssh_ports`: empty if
    they are not known."""

    node: str
    login: str
    disks: tuple[FoundDisk, ...]
    volume_groups: tuple[str, ...]
    addresses: tuple[FoundAddress, ...]
    has_bmc: bool
    bmc_address: str
    watchdog: str
    is_virtual: bool
    ssh_ports: tuple[int, ...]

    def address_in(self, network: Network) -> FoundAddress:
        """Return the server's first address in this network."""
        return next(one for one in self.addresses if one.address.network == network)


def parse_description(device: str, said: OutputSections) -> DiskDescription:
    """Parse what `describe_disk` has printed. lsblk writes odd characters of a model as `\\xNN`, and they stay so."""
    text = said.get(f"about {device}") or ""
    told = {key: " ".join(value.split()) for key, value in re.findall(r'\b(MODEL|TRAN|RM|ROTA)="([^"]*)"', text)}
    is_blank = True if "zeros sampled" in text else False if "zeros not at" in text else None
    return DiskDescription(
        told.get("MODEL", ""), told.get("TRAN", "").upper(), told.get("RM") == "1", is_blank, told.get("ROTA") == "0"
    )


def parse_hardware(node: str, said: OutputSections) -> Hardware:
    """Parse what `look_hardware` has printed. Lines of an unexpected form are left out."""

    def rows(section: str, pattern: str) -> list[tuple[str, ...]]:
        return [one.groups() for one in re.finditer(pattern, said.get(section) or "", re.MULTILINE)]

    def found_disk(device: str, size: str, sector: str, links: str, used: str) -> FoundDisk:
        about = parse_description(device, said)
        return FoundDisk(device, int(size) // 1024, int(sector), tuple(links.split()), used or about.why_unfit, about)

    speeds = {card: int(mbit) for card, mbit in rows("speeds", r"/([^/]+)/speed:(\d+)$")}
    tunnels = {card for (card,) in rows("tunnels", r"/([^/]+)/(?:type|tun_flags):")}
    return Hardware(
        node,
        said.get("login") or "root",
        tuple(starmap(found_disk, rows("disks", r"^(\S+)\t([1-9]\d*)\t(\d+)\t(.*)\t(.*)$"))),
        tuple((said.get("groups") or "").split()),
        tuple(
            FoundAddress(card, ip_interface(address), "dynamic" in rest.split(), speeds.get(card, 0), card in tunnels)
            for card, address, rest in rows("addresses", r"^\d+: (\S+) +inet6? ([\da-f.:]+/\d+)(.*)$")
            if "temporary" not in rest.split()
        ),
        bool(said.get("bmc")),
        next((one for (one,) in rows("bmc", r"^IP Address +: ([1-9]\d*(?:\.\d+){3})$")), ""),
        (said.get("watchdog") or "").partition("\n")[0],
        (said.get("virtual") or "none").strip() != "none",
        tuple(dict.fromkeys(int(port) for (port,) in rows("sshd", r"^\S+ \S+:(\d+)(?: |$)"))),
    )


def shared_networks(servers: Sequence[Hardware]) -> list[Network]:
    """Return the networks in which each server has an address of its own. That leaves out the bridge of Docker or
    libvirt."""
    return [
        network
        for network in dict.fromkeys(one.address.network for one in servers[0].addresses)
        if all(any(one.address.network == network for one in server.addresses) for server in servers)
        and len({server.address_in(network).address for server in servers}) == len(servers)
    ]


def replication_network(servers: Sequence[Hardware], clients: Network) -> Network:
    """Choose the network for DRBD: the fastest one on other cards than that of the clients, or else the clients'
    network. A tunnel comes last, because it reports 10 Gbit/s over any link. The servers must have an IPv4 network in
    common."""

    def rank(network: Network) -> tuple[bool, bool, bool, int]:
        found = [one.address_in(network) for one in servers]
        is_direct = not any(one.is_tunnel for one in found)
        return is_direct, has_own_cards(servers, network, clients), network == clients, min(one.mbit for one in found)

    return max((one for one in shared_networks(servers) if one.version == 4), key=rank)


def has_own_cards(servers: Sequence[Hardware], network: Network, clients: Network) -> bool:
    """Whether each server has `network` on another card than the clients' network."""
    return all(one.address_in(network).card != one.address_in(clients).card for one in servers)
