"""Finds mistakes in a cluster.toml that could be read: values out of bounds, and parts that contradict each other."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable, Iterable, Iterator

from orchestrator.config.drbd_value_limits import resource_value_problems
from orchestrator.config.section_introspection import numbers_out_of_range
from orchestrator.config.sections import DLM_CONF, Config, ResourceSection
from orchestrator.config.stack_sections import NO_STORAGE
from orchestrator.config.supervise import dns_client_address_problems, supervise_problems
from orchestrator.config.validate_on_nodes import on_nodes_problems
from orchestrator.config.validate_stack import nfs_problems, rhcs_problems, stack_problems
from orchestrator.config.validate_volumes import volume_problems
from orchestrator.subjects.backup import validate as backup_validate
from orchestrator.subjects.domain import validate as domain_validate
from orchestrator.subjects.exports import validate as exports_validate
from orchestrator.subjects.fencing import validate as fencing_validate
from orchestrator.subjects.quotas import validate as quotas_validate
from orchestrator.subjects.service import validate as service_validate
from orchestrator.subjects.shares import validate as shares_validate
from orchestrator.subjects.versions import validate as versions_validate
from states.model.profiles import NO_STACK, STACKS

MOST_COPIES = 3
UNSUPPORTED = "is not supported with three nodes with storage"


def three_copies_problems(config: Config) -> Iterator[str]:
    """Every mistake as `key: what was expected`."""
    nodes, as_found = (
        len(config.storage_nodes),
        not config.has_gfs2 and len(config.resources_without_disk_keys) == len(config.resource) > 0,
    )
    if as_found and nodes >= 2:
        return  # the nodes' own definitions count, and of more than two copies nothing is changed
    if not 2 <= nodes <= MOST_COPIES:
        yield (
            f"node: two nodes with storage were expected, or three with DRBD 9, found {nodes}. For a node that only "
            "votes, write storage = false"
        )
        return
    if nodes < MOST_COPIES:
        return
    for kind, sections in (("filesystem", config.filesystem), ("service", config.service)):
        yield from (f"{kind}.{name}: {UNSUPPORTED}. Write storage = false for one of them" for name in sections)
    yield from (
        f"node.{name}.storage: three nodes with storage need no further vote. Remove this node"
        for name in config.quorum_only_nodes
    )
    for name, section in config.resource.items():
        yield from (f"resource.{name}.{text}" for text in _unsupported_resource_keys(name, section, config))


def _unsupported_resource_keys(name: str, section: ResourceSection, config: Config) -> Iterator[str]:
    if name in config.resources_without_disk_keys:
        yield "disk: the disk of each node was expected. Without it, no other resource may have one here"
    if section.primaries == 2:
        yield "primaries: with three nodes with storage, 1 or 0 was expected. Write primaries = 1"
    if section.protocol != "C":
        yield f'protocol: with three nodes with storage, "C" was expected, found {section.protocol!r}'
    if section.volume:
        yield f"volume: a further volume {UNSUPPORTED}"
    if section.data_on:
        yield f"data_on: a disk that has data {UNSUPPORTED}"
    if section.skip_initial_sync:
        yield f"skip_initial_sync: true {UNSUPPORTED}"
    if section.accept_auto_discard:
        yield f"accept_auto_discard: true {UNSUPPORTED}"


OWNABLE_FILES = (
    "/etc/corosync/corosync.conf",
    DLM_CONF,
    "/etc/lvm/lvmlocal.conf",
    "/etc/ctdb/ctdb.conf",
    "/etc/ctdb/nodes",
)
"""Beside these, Samba's `smb_conf` can be named."""


def own_files_problems(config: Config) -> Iterator[str]:
    """Every mistake as `key: what was expected`."""
    allowed = (*OWNABLE_FILES, config.samba.smb_conf)
    if config.cluster.own_files and (config.cluster.uses_cman or not config.has_gfs2):
        yield 'cluster.own_files: it needs a [filesystem.NAME], and the profile "modern"'
    if DLM_CONF in config.cluster.own_files and any(node.fence is not None for node in config.node.values()):
        # two programs that fence, each with its own delay, can switch both nodes off
        yield f"cluster.own_files: either your {DLM_CONF} fences, or [node.NAME.fence] does. Remove one of them"
    for path in config.cluster.own_files:
        if path not in allowed:
            yield f"cluster.own_files: one of {', '.join(allowed)} was expected, found {path!r}"


NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]*")
KEYWORDS = """
address after after-resync-target after-sb-0pri after-sb-1pri after-sb-2pri al-extents al-updates allow-two-primaries
alternate-link-address always-asbp ask become-primary-on before-resync-source before-resync-target bwlimit
c-delay-target c-fill-target c-max-rate c-min-rate c-plan-ahead cmd-timeout-long cmd-timeout-medium cmd-timeout-short
common compression congestion-extents congestion-fill connect-int connection connection-mesh cpu-mask cram-hmac-alg
csums-after-crash-only csums-alg data-integrity-alg degr-wfc-timeout device dialog-refresh disable-ip-verification
disable-write-same discard-my-data discard-zeroes-if-aligned disk disk-barrier disk-drain disk-flushes disk-timeout
fence-peer fencing flexible-meta-disk floating global handlers host hosts ignore-on include initial-split-brain inside
ipv4 ipv6 ko-count max-bio-bvecs max-buffers max-epoch-size md-flushes memlimit meta-disk minor minor-count net no
node-id on on-congestion on-io-error on-no-data-accessible options out-of-sync outdate-peer outdated-wfc-timeout outside
path ping-int ping-timeout plugin port pri-on-incon-degr protocol proxy rcvbuf-size read-balancing read-loops resource
resync-after resync-rate rr-conflict rs-discard-granularity sci sdp shared-secret size skip sndbuf-size
socket-check-timeout ssocks stacked-on-top-of stacked-timeouts startup syncer tcp-cork timeout unfence-peer
unplug-watermark usage-count use-rle verify-alg via volume wait-after-sb wfc-timeout yes
"""
DRBD_KEYWORDS = frozenset(KEYWORDS.split())
"""Keywords of drbd.conf(5). If a resource or a node has such a name, or a number, drbdadm refuses the whole file."""
MOST_RESOURCES = 1000
"""A look names all of them in one command, and Linux takes 128 KiB for one argument."""


FindTexts = Callable[[Config], Iterable[str]]
MISTAKES: tuple[FindTexts, ...] = (
    fencing_validate.mistakes,
    service_validate.mistakes,
    shares_validate.mistakes,
    domain_validate.mistakes,
    exports_validate.mistakes,
    quotas_validate.mistakes,
    backup_validate.mistakes,
)
CONFLICTS: tuple[FindTexts, ...] = (fencing_validate.conflicts, versions_validate.conflicts)
"""These are looked for only in a file without mistakes."""


def find_config_problems(config: Config) -> list[str]:
    """Return every mistake in a configuration as `key: what was expected`, the most important first."""
    found = [*_node_problems(config), *numbers_out_of_range(config)]
    if config.cluster.drbd_version not in (0, 9):
        found.append(f"cluster.drbd_version: 9 or 0 was expected, found {config.cluster.drbd_version}")
    if config.cluster.wants_drbd_9 and config.cluster.uses_cman:
        found.append("cluster.drbd_version: not possible with profile rhcs, whose nodes have DRBD 8.3")
    if config.cluster.profile not in STACKS:
        found.append(f"cluster.profile: {' or '.join(STACKS)} was expected, found {config.cluster.profile!r}")
    found += [
        f"ssh.{key}: seconds above 0 were expected, found {value:g}"
        for key, value in (("connect_timeout", config.ssh.connect_timeout), ("keepalive", config.ssh.keepalive))
        if not value > 0
    ]
    for name, section in config.resource.items():
        expected = "a name of letters, digits, . _ -, and not `all`,"  # which drbdadm reads as every resource
        known = (
            name in config.resources_without_disk_keys and name != "all" and re.fullmatch(r"\w[\w.-]*", name, re.ASCII)
        )  # DRBD took it, in quotes
        wrong = [] if known else _drbd_name_problems(f"resource.{name}", name if name != "all" else "", expected)
        found += wrong or [
            f"resource.{name}.{text}"
            for text in (*_disk_problems(config, name, section), *resource_value_problems(section))
        ]
    found += volume_problems(config) or _minor_port_disk_clashes(config)
    first = next(iter(config.resource.values()), ResourceSection())
    volumes = {node: first.disks.get(node, first.disk) for node in config.storage_nodes}
    found += config.prepare.problems(volumes, has_versions=config.versions is not None)
    found += config.smart.problems()
    found += config.ups.problems() if config.ups is not None else ()
    found += stack_problems(config)
    found += nfs_problems(config)
    found += (text for find in MISTAKES for text in find(config))
    if config.cluster.uses_cman:
        found += rhcs_problems(config)
        found += ["backup: it needs Python 3, which the nodes of profile rhcs lack"] * bool(config.backup.repository)
    if unfit := why_no_cluster_name(config.cluster.name, has_filesystem=config.has_gfs2):
        found.append(f"cluster.name: {unfit}")
    found += supervise_problems(config.supervise, config.node_names, tuple(config.resource))
    found += dns_client_address_problems(
        config.supervise.names, {name: config.node[name].address for name in config.storage_nodes}
    )
    found = found or [*on_nodes_problems(config), *(text for find in CONFLICTS for text in find(config))]
    if config.supervise.layers and not found:
        found += _unknown_layer_problems(config)
    if not config.resource:
        found.append("resource: at least one [resource.NAME] is needed")
    if len(config.resource) > MOST_RESOURCES:
        found.insert(
            0, f"resource: at most {MOST_RESOURCES} [resource.NAME] were expected, found {len(config.resource)}"
        )
    return found


def why_no_cluster_name(name: str, *, has_filesystem: bool) -> str:
    """Return why a cluster cannot have this name, or "" if it can."""
    if has_filesystem and not re.fullmatch(r"[A-Za-z0-9_-]{1,32}", name):
        return "with a file system, at most 32 letters a to z, digits, _ and - were expected"
    if not NAME.fullmatch(name):
        return f"letters a to z, digits, _ . - were expected (it names the journal's folder), found {name!r}"
    return ""


def _unknown_layer_problems(config: Config) -> list[str]:
    """Names in [supervise.layers] that no layer has. They would forbid nothing."""
    layers = (config.build_layer_stack() or NO_STACK).layers
    known = dict.fromkeys(name for one in layers for name in (one.spec.name, one.name))
    return [
        f"supervise.layers.{name!r}: there is no such layer. The layers are "
        f"{', '.join(known) or 'none without a [filesystem.NAME]'}"
        for name in config.supervise.layers
        if name not in known
    ]


def _node_problems(config: Config) -> Iterator[str]:
    yield from three_copies_problems(config)
    yield from own_files_problems(config)
    as_found = (
        not config.has_gfs2 and len(config.resources_without_disk_keys) == len(config.resource) > 0
    )  # then the nodes' own definitions count
    if len(config.quorum_only_nodes) > 1:
        yield (
            f"node: at most one node with storage = false was expected, found {len(config.quorum_only_nodes)}: "
            f"{', '.join(config.quorum_only_nodes)}"
        )
    seen: dict[str, str] = {}
    spelt: dict[str, str] = {}
    for name, node in config.node.items():
        yield from _drbd_name_problems(f"node.{name}", name, "a host name, as `uname -n` prints it,")
        if spelt.setdefault(name.lower(), name) != name:
            yield (
                f"node.{name}: node {spelt[name.lower()]} has the same name. Host names must differ in more than upper "
                "and lower case"
            )
        wrong = _ssh_address_problem(node.address)
        if wrong:
            yield f"node.{name}.address: {wrong}, found {node.address!r}{_address_correction_hint(node.address)}"
        known = node.replication_address or not wrong
        if known and not _is_valid_replication_address(node.replication_address or node.address) and not as_found:
            key = (
                "replication_address"
                if node.replication_address
                else "address (DRBD listens there too, without a replication_address)"
            )
            yield (
                f"node.{name}.{key}: an IPv4 address was expected, found {node.replication_address or node.address!r}"
            )
        for key, address in (("address", node.address), ("replication_address", node.replication_address)):
            if not address or (wrong and key == "address"):
                continue
            owner = seen.setdefault(address, name)
            if owner != name:
                yield f"node.{name}.{key}: node {owner} has {address} already"


def _drbd_name_problems(at: str, name: str, expected: str) -> list[str]:
    """What is wrong with a name that stands in DRBD's configuration."""
    if not NAME.fullmatch(name):
        return [f"{at}: {expected} was expected"]
    if name.isdecimal() or name in DRBD_KEYWORDS:
        why = "a number" if name.isdecimal() else "a word of drbd.conf(5)"
        return [f"{at}: {name!r} is {why}, which DRBD does not accept as a name. Choose another name"]
    return []


def _is_valid_replication_address(address: str) -> bool:
    """Whether this is the IPv4 address of one machine. 0.0.0.0 does not count."""
    try:
        return not ipaddress.IPv4Address(address).is_unspecified
    except ValueError:
        return False


def _ssh_address_problem(address: str) -> str:
    """Return why SSH cannot use this address, or "" if its form is right."""
    if not address or re.search(r"[\s\x00-\x1f\x7f/]", address) or address.startswith("-"):
        return "a host name or an IP address, without blanks, was expected"
    if "@" in address:
        return "an address without a user was expected"
    if address.startswith("["):
        return "an IPv6 address without brackets was expected (`port` is a key of its own)"
    if address.count(":") == 1:
        return "an address without a port was expected"
    if re.fullmatch(r"[0-9.]+", address) or ":" in address:
        try:
            ipaddress.ip_address(address)
        except ValueError:
            return "an IP address was expected"
    return ""


def _address_correction_hint(address: str) -> str:
    """What to type for an address with a user or a port."""
    user, _, rest = address.rpartition("@")
    host, _, port = rest.partition(":") if rest.count(":") == 1 else (rest, "", "")
    if host == address:
        return ""
    keys = f'address = "{host}"' + (f" and port = {port}" if port else "")
    return f". Write {keys}" + (f', and user = "{user}" in [ssh], which counts for all nodes' if user else "")


def _disk_problems(config: Config, name: str, section: ResourceSection) -> Iterator[str]:
    yield from (
        f"disks.{node}: there is no such node. The nodes are {', '.join(config.node_names)}"
        for node in section.disks
        if node not in config.node
    )
    if name in config.resources_without_disk_keys:
        return  # the nodes know them
    yield from (
        f"disks.{node}: {NO_STORAGE.format(node=node)}" for node in section.disks if node in config.quorum_only_nodes
    )
    for node in config.storage_nodes:
        device = config.backing_disk_of(name, node)
        if not device:
            yield f"disks: no device for node {node} (give `disk` for all nodes, or one line per node)"
        elif not re.fullmatch(r"/dev/[A-Za-z0-9_./:+-]+", device):
            yield f"disk: {device!r} is not a device path below /dev"
        elif re.match(r"/dev/drbd(\d|/)", device):
            yield f"disk: {device!r} is a device of DRBD. The disk below it was expected, such as /dev/sdb"


def _minor_port_disk_clashes(config: Config) -> Iterator[str]:
    written = {
        name: section for name, section in config.resource.items() if name not in config.resources_without_disk_keys
    }
    for key in ("minor", "port"):
        seen: dict[int, str] = {}
        for name, section in written.items():
            owner = seen.setdefault(getattr(section, key), name)
            if owner != name:
                yield f"resource.{name}.{key}: resource {owner} has {getattr(section, key)} already"
    used: dict[tuple[str, str], str] = {}
    for name in written:
        for node in config.storage_nodes:
            owner = used.setdefault((node, config.backing_disk_of(name, node)), name)
            if owner != name and config.backing_disk_of(name, node):
                yield (
                    f"resource.{name}.disk: resource {owner} has {config.backing_disk_of(name, node)} on {node} already"
                )
