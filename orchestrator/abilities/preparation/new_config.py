"""The cluster.toml of a new file server, and what its owner should know about it. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from ipaddress import IPv4Interface, IPv6Interface
from itertools import count
from os.path import commonprefix

from attrs import field, frozen

from orchestrator.abilities.preparation.hardware import FoundDisk, Hardware, Network
from orchestrator.drbd.adopt.generate_config import SshDestination, quote_toml_key, quote_toml_string


@frozen
class Protection:
    """What makes a take-over safe: a BMC for each node, a witness, or neither."""

    bmcs: Mapping[str, SshDestination] = field(factory=dict)
    bmc_password: str = field(default="", repr=False)
    witness: SshDestination | None = None


@frozen
class NewPair:
    """What was found and answered. `typed`: how each node is reached."""

    servers: tuple[Hardware, ...]
    typed: Mapping[str, SshDestination]
    disks: Mapping[str, FoundDisk]
    address: IPv4Interface | IPv6Interface
    replication: Network
    protection: Protection
    name: str
    share: str


def default_name(nodes: list[str]) -> str:
    """ "nas" for nas01 and nas02."""
    short = [node.partition(".")[0] for node in nodes]
    shared = re.sub(r"[\d_-]+$", "", commonprefix(short))  # noqa: RUF071 - names, not paths
    return shared if len(shared) > 1 and shared not in short else "files"


def render_new_pair(pair: NewPair) -> str:
    """The whole file."""
    taken = {group for one in pair.servers for group in one.volume_groups}
    group = next(name for number in count() if (name := f"pair{number or ''}") not in taken)
    disks = {f"disks.{quote_toml_key(node)}": disk.stable_name for node, disk in pair.disks.items()}
    asks, witness = any(one.sudo_asks for one in pair.servers), pair.protection.witness
    tables = [
        "# Written by `orchestrate init`. All keys: orchestrate explain configuration\n",
        _table("cluster", name=pair.name),
        _table("ssh", user=pair.servers[0].login),
        *(_node_table(pair, one) for one in pair.servers),
        *([_table("witness", address=witness.host, user=witness.user, port=witness.port)] if witness else []),
        _table("prepare", packages=True, sudo_without_password=asks, **disks),
        _table("resource.r0", disk=f"/dev/{group}/r0", verify_alg="crc32c"),
        _table("service.files", resource="r0", mount="/srv/files", address=str(pair.address)),
        f'[share.{quote_toml_key(pair.share)}]\nwrite = ["*"]  # every user of `orchestrate user add`\n',
        _table("supervise", on_nodes=True, verify_days=30),
    ]
    return "\n".join(tables)


def _node_table(pair: NewPair, server: Hardware) -> str:
    typed, own = pair.typed[server.node], str(server.address_in(pair.address.network).address.ip)
    text = _table(
        f"node.{quote_toml_key(server.node)}",
        address=typed.host,
        port=typed.port,
        address_on_nodes="" if typed.host == own else own,
        replication_address=str(server.address_in(pair.replication).address.ip),
    )
    if (bmc := pair.protection.bmcs.get(server.node)) is None:
        return text
    password = pair.protection.bmc_password
    options = _assignments(ip=bmc.host, ipport=str(bmc.port or ""), username=bmc.user, password=password, lanplus="1")
    return f'{text}fence = {{agent = "fence_ipmilan", options = {{{", ".join(options)}}}}}\n'


def _table(heading: str, /, **keys: str | int) -> str:
    return "".join(f"{line}\n" for line in (f"[{heading}]", *_assignments(**keys)))


def _assignments(**keys: str | int) -> Iterator[str]:
    """An empty value is left out."""
    for key, value in keys.items():
        if value:
            yield f"{key} = {quote_toml_string(value) if isinstance(value, str) else str(value).lower()}"


def remarks_on(pair: NewPair) -> Iterator[str]:
    """What is weaker or goes further than its owner may expect."""
    if pair.replication == pair.address.network:
        yield "The copy shares the clients' network. A cable of its own between the servers is faster and safer."
    for server in pair.servers:
        for found in map(server.address_in, dict.fromkeys((pair.address.network, pair.replication))):
            if found.is_dynamic:
                yield f"{server.node} got {found.address.ip} automatically. Make sure that this address never changes."
        if (disk := pair.disks[server.node]).stable_name == disk.device:
            yield f"{disk.device} on {server.node} has no name that outlasts a boot. Type `up` before the next one."
        if pair.protection.witness and not server.watchdog:
            yield f"{server.node} shows no watchdog, so the kernel's softdog is used: orchestrate explain witness"
    if any(one.sudo_asks for one in pair.servers):
        yield f"`up` will let {pair.servers[0].login} use sudo without a password, so that the servers can look after each other."
    if not pair.protection.bmcs and not pair.protection.witness:
        yield "Without BMCs or a witness, a server takes over only after you have confirmed that the other one is off."
