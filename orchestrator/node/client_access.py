"""What keeps clients out of a node though everything runs, from a look at it: firewalld's zones and SELinux's labels.
Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from attrs import frozen

from orchestrator.config import Config
from orchestrator.firewall.firewalld import Packet, firewalld_verdict, interface_towards
from orchestrator.text.output_sections import OutputSections
from states.health.boot_facts import FirewallBlockedService
from states.model.distributions import all_unit_names

PORTS = {"samba": 445, "nfs": 2049}
"""What firewalld calls a service, and its port."""
OPEN_TO_SMBD = ("samba_share_t", "public_content_rw_t")
"""Labels that smbd may write to (selinux-policy, samba.te)."""


@frozen
class ClientEndpoint:
    """Where clients come in: a service of PORTS, on an address of the node. `interface`: "" for the one in its
    network."""

    service: str
    address: str
    interface: str = ""


def client_endpoints(config: Config, node: str) -> Iterator[ClientEndpoint]:
    """Where clients of Samba and NFS come in on a node."""
    address = config.node[node].address
    if config.has_gfs2 and config.share and config.samba.clustering != "none":
        for used in config.samba.addresses or [address]:
            yield ClientEndpoint("samba", used.partition("/")[0], config.samba.interface)
    if config.nfs.node == node or (config.has_gfs2 and config.nfs_address):
        yield ClientEndpoint("nfs", address)
    for one in config.service.values():
        for service in PORTS:
            if one.address and _has_unit_of_kind(one.units, service):
                yield ClientEndpoint(service, one.address.partition("/")[0], one.interface)


def mounts_served_by_samba(config: Config) -> list[str]:
    """The mounts that hold Samba's shares."""
    shared = {share.filesystem for share in config.share.values()} if config.samba.clustering != "none" else set()
    return [
        *(config.mounts[name] for name in sorted(shared) if name),
        *(one.mount for one in config.service.values() if one.mount and _has_unit_of_kind(one.units, "samba")),
    ]


def _has_unit_of_kind(units: list[str], kind: str) -> bool:
    return any(unit.removesuffix(".service") in all_unit_names(kind) for unit in units)


def endpoints_blocked_by_firewall(
    sections: OutputSections, doors: Iterable[ClientEndpoint]
) -> Iterator[FirewallBlockedService]:
    """The doors that firewalld keeps shut for a client in the network of their address."""
    text = sections.get("firewall") or ""
    for door in doors:
        if not text or re.fullmatch(r"[0-9.]+", door.address) is None:  # a name, or IPv6, whose rules are not read
            continue
        interface = door.interface or interface_towards(text, door.address)
        verdict = firewalld_verdict(text, Packet(door.address, interface, "tcp", PORTS[door.service]))
        if verdict is not None and not verdict.let_in:
            yield FirewallBlockedService(door.service, door.address, verdict.zone, verdict.rule)


def mounts_with_wrong_selinux_label(sections: OutputSections) -> Iterator[tuple[str, str]]:
    """Each mount that smbd may not write to, with its label. Nothing while SELinux only warns, or lets smbd write
    everywhere."""
    text = sections.get("selinux") or ""
    if "enforce 1" not in text.splitlines() or re.search(r"^samba_export_all_rw 1", text, re.MULTILINE):
        return
    for label, mount in re.findall(r"^label (\S+) (\S+)$", text, re.MULTILINE):
        if not any(f":{kind}:" in label for kind in OPEN_TO_SMBD):
            yield mount, label
