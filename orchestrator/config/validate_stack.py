"""Finds mistakes in the sections of a shared file system and of its servers."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator

from orchestrator.config.mount_options import harmful_gfs2_option
from orchestrator.config.sections import Config
from orchestrator.config.stack_sections import (
    CLUSTERINGS,
    LVM_NAME,
    NAME,
    NO_STORAGE,
    FilesystemSection,
)
from orchestrator.config.unfit_characters import mount_path_problems
from states.model.mount_point import system_folder_problems


def samba_address_problems(config: Config) -> Iterator[str]:
    """Each one as `key: what was expected`."""
    samba = config.samba
    if samba.interface and not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,14}", samba.interface):
        yield f"samba.interface: the name of a network interface was expected, found {samba.interface!r}"
    if not samba.addresses:
        yield from ["samba.interface: `addresses` was expected, too"] if samba.interface else []
    elif not (config.has_gfs2 and config.share):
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


RESERVED = re.compile(
    r"(snapshot|pvmove).*|.*_(cdata|cmeta|corig|cpool|cvol|imeta|iorig|mimage|mlog|pmspare|rimage|rmeta|tdata|tmeta|vdata"
    r"|vorigin|wcorig).*"
)
"""Names of logical volumes that LVM keeps for its own (`lvrename` of 2.03.16 and 2.03.31 was asked)."""
MAX_VG_NAME_LENGTH, MAX_MAPPER_NAME_LENGTH = 59, 127
"""Characters: dlm's lockspace lvm_GROUP has 63 at most, and device mapper's GROUP-VOLUME, with its own dashes doubled,
127."""
RESERVED_DEV_FOLDERS = frozenset(
    {
        "block",
        "bus",
        "char",
        "cpu",
        "disk",
        "drbd",
        "fd",
        "input",
        "mapper",
        "mqueue",
        "net",
        "pts",
        "shm",
        "snd",
        "vfio",
    }
)
"""Folders in /dev. vgcreate refuses a group of such a name, because it needs a folder there."""
SIZE = re.compile(r"[1-9][0-9]*[MGT]|(100|[1-9]?[0-9])%(FREE|VG)")


def stack_problems(config: Config) -> Iterator[str]:
    """Yield the mistakes in the sections of file systems and Samba, each as `key: what was expected`."""
    filesystems, samba = config.filesystem, config.samba
    for name, section in filesystems.items():
        yield from (f"filesystem.{name}{text}" for text in _filesystem_problems(name, section, config))
    yield from _clashes_between_filesystems(filesystems)
    yield from samba_address_problems(config)
    if samba.kind not in CLUSTERINGS:
        yield f"samba.clustering: {' or '.join(CLUSTERINGS)} was expected, found {samba.clustering!r}"
    yield from (
        f"samba.serve_on: {NO_STORAGE.format(node=node)}, so no file system is mounted there (layer mount) and smbd "
        "(layer samba) has nothing to serve"
        for node in samba.serve_on
        if node in config.quorum_only_nodes
    )
    yield from (f"samba.serve_on: no such node: {node}" for node in samba.serve_on if node not in config.node)
    if not re.fullmatch(r"/[A-Za-z0-9_./-]*[A-Za-z0-9_]", samba.smb_conf):
        yield f"samba.smb_conf: an absolute path was expected, found {samba.smb_conf!r}"


def nfs_problems(config: Config) -> list[str]:
    """What is wrong with [nfs]."""
    if not (node := config.nfs.node):
        return []
    if node in config.quorum_only_nodes:
        return [f"nfs.node: {NO_STORAGE.format(node=node)}, so no file system is mounted there"]
    if node not in config.storage_nodes:
        return [f"nfs.node: there is no node {node!r}. The nodes are {', '.join(config.storage_nodes)}"]
    if config.cluster.uses_cman:
        return ["nfs.node: not possible with profile rhcs, where rgmanager starts NFS"]
    return [] if config.has_gfs2 else ["nfs.node: NFS needs a [filesystem.NAME] to serve"]


def _filesystem_problems(name: str, section: FilesystemSection, config: Config) -> Iterator[str]:
    if not NAME.fullmatch(name):
        yield ": a name of at most 30 small letters, digits and _ was expected"
    if section.resource not in config.resource:
        yield f".resource: there is no resource {section.resource!r}. The resources are {', '.join(config.resource)}"
    yield from mount_path_problems(section.mount)
    yield from system_folder_problems(section.mount)
    yield from _lvm_name_problems(name, section)
    if not SIZE.fullmatch(section.size):
        yield f".size: a size like 20G or 100%FREE was expected, found {section.size!r}"
    if not re.fullmatch(r"[A-Za-z0-9_=,.-]*", section.options):
        yield f".options: mount options like noatime,nodiratime were expected, found {section.options!r}"
    if harmful := harmful_gfs2_option(config, name, section.options):
        yield f".options: remove {harmful[0]}, because {harmful[1]}"


def _lvm_name_problems(name: str, section: FilesystemSection) -> list[str]:
    """Names that LVM would refuse, or shorten, after the other layers exist already."""
    found = [
        f".{key}: {value!r} is no name for LVM"
        for key, value in (("vg", section.vg), ("lv", section.lv))
        if value and not LVM_NAME.fullmatch(value)
    ]
    if found:
        return found
    group, volume = section.vg or f"vg_{name}", section.lv or name
    if len(group) > MAX_VG_NAME_LENGTH:
        found.append(
            f".vg: at most {MAX_VG_NAME_LENGTH} characters were expected (its locks are called lvm_{group[:8]}...), "
            f"found {len(group)}"
        )
    elif group in RESERVED_DEV_FOLDERS:
        found.append(f".vg: LVM cannot create a group of this name, because /dev/{group} exists already")
    if RESERVED.fullmatch(volume):
        found.append(f'.lv: LVM reserves names like {volume!r}. Choose another one, such as lv = "data"')
    elif len(f"{group}-{volume}") + group.count("-") + volume.count("-") > MAX_MAPPER_NAME_LENGTH:
        found.append(
            f".lv: the names of group and volume are too long: together at most {MAX_MAPPER_NAME_LENGTH} characters, "
            "and each - counts twice"
        )
    return found


def _clashes_between_filesystems(filesystems: dict[str, FilesystemSection]) -> Iterator[str]:
    owners: dict[tuple[str, str], str] = {}
    for name, section in filesystems.items():
        group = section.vg or f"vg_{name}"
        first = owners.get(("vg", group), name)
        shares_group = first != name and filesystems[first].resource == section.resource
        claims = [("mount", section.mount), ("lv", f"{group}/{section.lv or name}")]
        claims += [] if shares_group else [("resource", section.resource), ("vg", group)]
        for key, value in claims:
            owner = owners.setdefault((key, value), name)
            if owner != name:
                yield f"filesystem.{name}.{key}: file system {owner} has {value} already"
        if shares_group and section.also_on:
            yield f"filesystem.{name}.also_on: write it in [filesystem.{first}], the first one in {group}"
        last = owners.get(("last", group), name)
        if shares_group and filesystems[last].size in ("100%FREE", "100%VG"):
            yield f"filesystem.{last}.size: {name} is in {group}, too, so a size that leaves room was expected"
        owners["last", group] = name


def rhcs_problems(config: Config) -> Iterator[str]:
    """Yield the settings that the profile rhcs does not support, each as `key: what was expected`. The limits of names
    are those of cman 3 and of the mkfs.gfs2 of that time."""
    if len(config.cluster.name) > 15:
        yield f"cluster.name: cman takes 15 characters at most, found {len(config.cluster.name)}"
    yield from (
        f"filesystem.{name}: GFS2 of RHEL 6 takes 16 characters at most, found {len(name)}"
        for name in config.filesystem
        if len(name) > 16
    )
    if len({section.resource for section in config.filesystem.values()}) < len(config.filesystem):
        yield "filesystem: with profile rhcs, each file system needs a resource of its own"
    if config.samba.clustering == "ctdb":
        yield (
            'samba.clustering: profile rhcs has no ctdb. "plain" with serve_on = ["ONE-NODE"], or "none", was expected'
        )
    yield from (
        f"node.{node}.storage: profile rhcs supports two nodes only, and no third one that votes"
        for node in config.quorum_only_nodes
    )
