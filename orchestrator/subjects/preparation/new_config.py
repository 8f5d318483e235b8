"""The cluster.toml of a new file server, and what its owner should know about it. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from ipaddress import IPv4Interface, IPv6Interface
from itertools import count, takewhile

from attrs import field, frozen

from orchestrator.config.stack_sections import server_name_from
from orchestrator.subjects.adoption.generate_config import SshDestination
from orchestrator.subjects.preparation.hardware import FoundDisk, Hardware, Network, has_own_cards
from orchestrator.subjects.shares.section import NEW_PAIR_SAMBA_KEYS, USUAL_ADMINS
from orchestrator.text.node_parts import PLACES
from orchestrator.text.write_toml import toml_key, toml_value
from states.model.sizes import MIB
from states.subjects.preparation.plan import gfs2_kib_in, new_volume_kib
from states.subjects.versions.layout import LEAST_DISK_KIB

Address = IPv4Interface | IPv6Interface
Value = str | int | list[str]
LONGEST_CLUSTER_NAME = 32
SSH_PORT = 22
LEAST_GFS2_MIB = 64
JOURNAL_MIB = 128
"""Red Hat's advice for GFS2. A smaller one slows writers down, and a larger one the recovery after a crash."""
LEAST_JOURNAL_MIB = 8
TOKEN_MS_IF_VIRTUAL, PING_TIMEOUT_IF_VIRTUAL = 5000, 30
"""A host can stall its machines for seconds, and the other node would switch such a machine off."""


@frozen
class FencingChoice:
    """What makes a take-over safe: a BMC for each node, a witness, or neither."""

    bmcs: Mapping[str, SshDestination] = field(factory=dict)
    bmc_password: str = field(default="", repr=False)
    witness: SshDestination | None = None


@frozen
class NewPair:
    """What was found and answered. `typed`: how each node is reached. `addresses`: those of the clients, one for each
    server that serves. `drbd_secret`: with it, DRBD accepts no other machine as its peer."""

    servers: tuple[Hardware, ...]
    typed: Mapping[str, SshDestination]
    disks: Mapping[str, FoundDisk]
    addresses: tuple[Address, ...]
    replication: Network
    protection: FencingChoice
    name: str
    share: str
    drbd_secret: str = field(repr=False)

    @property
    def both_serve(self) -> bool:
        """Whether both servers serve, on GFS2 with ctdb."""
        return len(self.addresses) > 1

    @property
    def clients(self) -> Network:
        """The network of the clients."""
        return self.addresses[0].network

    @property
    def has_versions(self) -> bool:
        """Whether the disks are large enough to keep previous versions."""
        return min(disk.kib for disk in self.disks.values()) >= LEAST_DISK_KIB

    @property
    def share_kib(self) -> int:
        """The size of the file system."""
        volume = new_volume_kib(
            [disk.kib for disk in self.disks.values()], has_gfs2=self.both_serve, has_versions=self.has_versions
        )
        return gfs2_kib_in(volume) if self.both_serve else volume


def default_name(nodes: list[str]) -> str:
    """Derive a cluster name from the names of the nodes, such as "nas" for nas01 and nas02, or else return "files"."""
    short = [node.partition(".")[0] for node in nodes]
    alike = takewhile(lambda letters: len(set(letters)) == 1, zip(*short, strict=False))
    shared = re.sub(r"[\d_-]+$", "", "".join(letters[0] for letters in alike))
    return shared[:LONGEST_CLUSTER_NAME] if len(shared) > 1 and shared not in short else "files"


def render_new_pair(pair: NewPair) -> str:
    """Return the text of the new pair's cluster.toml."""
    disks = {f"disks.{toml_key(node)}": disk.stable_name for node, disk in pair.disks.items()}
    witness = pair.protection.witness
    tables = [
        "# Written by `orchestrate init`. All keys: orchestrate explain configuration\n",
        _table("cluster", name=pair.name),
        _table("ssh", user=pair.servers[0].login),
        *(_node_table(pair, one) for one in pair.servers),
        *([_table("witness", address=witness.host, user=witness.user, port=witness.port)] if witness else []),
        _table("prepare", packages=True, **disks),
        *(_tables_if_both_serve(pair) if pair.both_serve else _tables_if_one_serves(pair)),
        *([_table("versions")] if pair.has_versions else []),
        _table("supervise", on_nodes=True, verify_days=30),
    ]
    return "\n".join(tables)


def _tables_if_one_serves(pair: NewPair) -> Iterator[str]:
    yield _resource_table(pair)
    yield _table("service.files", resource="r0", mount="/srv/files", address=str(pair.addresses[0]))
    yield _samba_table()
    yield _share_table(pair)


def _tables_if_both_serve(pair: NewPair) -> Iterator[str]:
    """Yield the tables for a pair in which both servers serve. The size is a number, because only a number can be
    raised. The share has a folder, so that other shares fit beside it."""
    is_virtual, mib = any(one.is_virtual for one in pair.servers), pair.share_kib // MIB
    group = _unused_group(pair, "vg_files")
    yield _resource_table(pair, ping_timeout=PING_TIMEOUT_IF_VIRTUAL if is_virtual else 0)
    if is_virtual:
        yield _table("corosync", token=TOKEN_MS_IF_VIRTUAL)
    yield _table(
        "filesystem.files",
        resource="r0",
        mount="/srv/files",
        vg="" if group == "vg_files" else group,
        size=f"{mib}M" if mib % 1024 else f"{mib // 1024}G",
        journal=max(LEAST_JOURNAL_MIB, min(JOURNAL_MIB, mib // 16)),
    )
    yield _samba_table(clustering="ctdb", name=server_name_from(pair.name), addresses=list(map(str, pair.addresses)))
    yield _share_table(pair, path=pair.share)


def _unused_group(pair: NewPair, wished: str) -> str:
    taken = {group for one in pair.servers for group in one.volume_groups}
    return next(name for number in count() if (name := f"{wished}{number or ''}") not in taken)


def _resource_table(pair: NewPair, **keys: Value) -> str:
    disk = f"/dev/{_unused_group(pair, 'pair')}/r0"
    return _table("resource.r0", disk=disk, verify_alg="sha256", shared_secret=pair.drbd_secret, **keys)


def _samba_table(**keys: Value) -> str:
    return _table("samba", **keys, admins=[USUAL_ADMINS]) + "".join(
        f"{key} = {value}\n" for key, value in NEW_PAIR_SAMBA_KEYS.items()
    )


def _share_table(pair: NewPair, **keys: Value) -> str:
    rights = 'write = ["*"]  # every user of `orchestrate user add`\n'
    return _table(f"share.{toml_key(pair.share)}", **keys) + rights


def _unusual_ssh_port(server: Hardware) -> int:
    """Return sshd's port, or 0 if it is unknown or sshd listens on port 22, which is the only port of
    `address_on_nodes`."""
    return 0 if SSH_PORT in server.ssh_ports else next(iter(server.ssh_ports), 0)


def _node_table(pair: NewPair, server: Hardware) -> str:
    typed, own = pair.typed[server.node], str(server.address_in(pair.clients).address.ip)
    text = _table(
        f"node.{toml_key(server.node)}",
        address=typed.host,
        port=typed.port or _unusual_ssh_port(server),
        address_on_nodes="" if typed.host == own or _unusual_ssh_port(server) else own,
        replication_address=str(server.address_in(pair.replication).address.ip),
    )
    if (bmc := pair.protection.bmcs.get(server.node)) is None:
        return text
    password = pair.protection.bmc_password
    options = _assignments(ip=bmc.host, ipport=str(bmc.port or ""), username=bmc.user, password=password, lanplus="1")
    return f'{text}fence = {{agent = "fence_ipmilan", options = {{{", ".join(options)}}}}}\n'


def _table(heading: str, /, **keys: Value) -> str:
    return "".join(f"{line}\n" for line in (f"[{heading}]", *_assignments(**keys)))


def _assignments(**keys: Value) -> Iterator[str]:
    """Yield a TOML assignment for each key. An empty value is left out."""
    for key, value in keys.items():
        if value:
            yield f"{key} = {toml_value(value)}"


def _remarks_on_disk(node: str, disk: FoundDisk) -> Iterator[str]:
    if disk.stable_name == disk.device:
        yield f"{disk.device} on {node} has no name that outlasts a boot. Type `up` before the next one."
    if not disk.about.is_blank:
        yield f"{disk.device} on {node} {disk.about.contents}, and `up` will overwrite it."
    if disk.about.is_removable or disk.about.bus == "USB":
        yield f"{disk.device} on {node} is removable or on USB. Make sure that it is the right disk."


def _offer_of_caches(pair: NewPair) -> Iterator[str]:
    """It is only offered, because nobody has agreed that these disks are overwritten."""
    lines = []
    for server in pair.servers:
        chosen = pair.disks[server.node]
        fit = (one for one in server.disks if not one.used and one.sector_bytes == chosen.sector_bytes)
        fast = next((one for one in fit if one.about.is_solid_state and not one.about.is_removable), None)
        if fast is None or chosen.about.is_solid_state or not pair.has_versions:
            return
        lines.append(f"cache.{toml_key(server.node)} = {toml_value(fast.stable_name)}")
    yield f"Each server has an unused SSD. To let it speed up writes, add to [prepare]: {' and '.join(lines)}"


def remarks_on(pair: NewPair) -> Iterator[str]:
    """Yield a remark on each point in which the new pair is weaker, or `up` goes further, than the owner may expect."""
    if not has_own_cards(pair.servers, pair.replication, pair.clients):
        yield "The copy shares the clients' network. A cable of its own between the servers is faster, and keeps it private."
    for server in pair.servers:
        for found in map(server.address_in, dict.fromkeys((pair.clients, pair.replication))):
            if found.is_dynamic:
                yield f"{server.node} got {found.address.ip} automatically. Make sure that this address never changes."
        host = pair.typed[server.node].host
        if (port := _unusual_ssh_port(server)) and host not in {str(one.address.ip) for one in server.addresses}:
            yield f"sshd on {server.node} has port {port}, so the other server logs in to {host}. Make sure that it can reach that name."
        yield from _remarks_on_disk(server.node, pair.disks[server.node])
        if pair.protection.witness and not server.watchdog:
            yield f"{server.node} shows no watchdog, so the kernel's softdog is used: orchestrate explain witness"
    yield from _offer_of_caches(pair)
    if pair.has_versions:
        yield "[versions] keeps previous versions in a fifth of each disk, and slows writes down: orchestrate explain versions"
        yield "For 90 days the servers keep who has changed or deleted which file. To turn that off: orchestrate explain audit"
    if pair.both_serve:
        yield "The second server begins to serve when the first copy has ended. Until then the other one has both addresses."
    if pair.both_serve and any(one.is_virtual for one in pair.servers):
        yield "A virtual server can stall, so the file lets the servers wait longer before they switch each other off."
    if pair.servers[0].login != "root":
        yield f"`up` will make the account {PLACES['NODE_ACCOUNT']}, with sudo, with which the servers log in to each other."
    if not pair.protection.bmcs and not pair.protection.witness:
        yield "Without BMCs or a witness, a server takes over only after you have confirmed that the other one is off."
