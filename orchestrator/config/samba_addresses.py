"""Finds mistakes in `addresses` of [samba]."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator

from orchestrator.config.sections import Config


def samba_address_problems(config: Config) -> Iterator[str]:
    """Each one as `key: what was expected`."""
    samba = config.samba
    if samba.interface and not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,14}", samba.interface):
        yield f"samba.interface: the name of a network interface was expected, found {samba.interface!r}"
    if not samba.addresses:
        yield from ["samba.interface: `addresses` was expected, too"] if samba.interface else []
    elif not (config.filesystem and config.share):
        yield "samba.addresses: they need a [share.NAME] on a [filesystem.NAME]. A service has its own `address`"
    elif samba.clustering != "ctdb":
        yield 'samba.addresses: ctdb moves them, so clustering = "ctdb" was expected'
    elif not samba.name:
        yield 'samba.name: with `addresses` both nodes are one server, so its name was expected, such as "FILES"'
    elif samba.serve_on:
        yield "samba.serve_on: with `addresses` both nodes serve. Remove `serve_on`"
    taken = {
        address: f"{name} has it as its own"
        for name, node in config.node.items()
        for address in (node.address, node.replication_address)
    }
    for text in samba.addresses:
        if problem := _address_problem(text):
            yield f"samba.addresses: {problem}, found {text!r}"
            continue
        address = str(ipaddress.ip_interface(text).ip)
        if address in taken:
            yield f"samba.addresses: a free address was expected, found {address}: {taken[address]}"
        taken[address] = "it is in the list twice"


def _address_problem(text: str) -> str:
    try:
        address = ipaddress.ip_interface(text) if "/" in text and "%" not in text else None
    except ValueError:
        address = None
    if address is None:
        return 'an address with its prefix was expected, such as "192.0.2.50/24"'
    ip, network = address.ip, address.network
    names_network = network.num_addresses > 2 and ip in (network.network_address, network.broadcast_address)
    unusable = ip.is_loopback or ip.is_unspecified or ip.is_multicast or names_network
    return "an address that clients can reach was expected" if unusable else ""
