"""Where names are published: a DNS server, a program, or a hosts file. Which addresses is decided in
`states.watch.dns_node_choice`.

Whatever the back end, only addresses that cluster.toml gives to our nodes are ours: those are added and taken away, and
every other record of the same name is somebody else's. So what an earlier supervisor has published is recognised
without any memory of it, and publishing the same once more changes nothing.
"""

from __future__ import annotations

import ipaddress
from typing import TYPE_CHECKING, Protocol

from attrs import frozen

if TYPE_CHECKING:
    from orchestrator.config import Config

Address = ipaddress.IPv4Address | ipaddress.IPv6Address


class NamePublishError(Exception):
    """A back end did not do what it was asked. One sentence: what was seen. `remedy`: what to do about it."""

    def __init__(self, seen: str, remedy: str = "") -> None:
        super().__init__(seen)
        self.remedy = remedy


@frozen
class AddressRecordUpdate:
    """What a name is to have of ours, and what of ours it is not to have. `ttl`: seconds."""

    name: str
    ttl: int
    wanted: frozenset[Address]
    unwanted: frozenset[Address]


class NamePublishingBackEnd(Protocol):
    """One place where a name is published. Both calls raise NamePublishError, and nothing else a network can cause."""

    async def read_addresses(self) -> frozenset[Address] | None:
        """Every address the name has there, ours and others'. None: this back end cannot tell."""
        ...

    async def publish_records(self, records: AddressRecordUpdate) -> None:
        """Make it so. The same records once more change nothing."""
        ...


def dns_record_type(address: Address) -> str:
    """The type of an address's record."""
    return "AAAA" if address.version == 6 else "A"


def sorted_addresses(addresses: frozenset[Address]) -> list[Address]:
    """As people expect them in a list."""
    return sorted(addresses, key=lambda one: (one.version, int(one)))


def client_addresses_by_node(config: Config) -> dict[str, frozenset[Address]]:
    """The addresses clients use, for each node with storage. ctdb keeps all `[samba] addresses` on nodes that serve."""
    moving = frozenset(ipaddress.ip_interface(one).ip for one in config.samba.addresses)
    return {name: moving or _fixed_addresses(config, name) for name in config.storage_nodes}


def our_addresses(config: Config) -> frozenset[Address]:
    """All that may be removed from the name. The nodes' own ones may be there from a time when no address moved."""
    fixed = (_fixed_addresses(config, name) for name in config.storage_nodes)
    return frozenset().union(*client_addresses_by_node(config).values(), *fixed)


def _fixed_addresses(config: Config, node: str) -> frozenset[Address]:
    given = config.supervise.names.addresses.get(node) or (config.node[node].address,)
    return frozenset(map(ipaddress.ip_address, given))
