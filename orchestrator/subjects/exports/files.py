"""Writes the files of the NFS server from cluster.toml."""

from __future__ import annotations

import hashlib
import ipaddress
import re
import shlex
from collections.abc import Iterator

from orchestrator.config import Config
from orchestrator.layers.node_file import NodeFile, TextsOnNode
from orchestrator.subjects.exports.changes import describe_export_changes, describe_version_changes
from orchestrator.subjects.exports.section import ONLY_NFS4_LINE, SUBTREE_CHECK, ExportSection, checks_subtree
from orchestrator.subjects.exports.validate import HOST_NAMES
from orchestrator.subjects.service.section import mount_unit_name
from orchestrator.subjects.shares.section import STATE_FOLDER
from orchestrator.text.config_syntax_helpers import GENERATED_FILE_NOTICE
from orchestrator.text.node_parts import PLACES
from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.change import Change

EXPORTS, SERVER = PLACES["EXPORTS_CONF"], PLACES["NFS_PROGRAM"]
LEASE_SECONDS, GRACE_SECONDS = 15, 20
"""An idle client asks once in a lease, so the grace period has to be as long. It begins before the address is there."""
NEEDS_ESCAPE = re.compile(rb"[^\w/.-]")
NOTICE = f"# {GENERATED_FILE_NOTICE}\n"
SETTINGS = RECORD_PATHS["NFS_SETTINGS_FILE"]
STATE_UNIT_PATH = f"/etc/systemd/system/{PLACES['NFS_STATE_UNIT']}.service"
STATE_UNIT = f"""\
[Unit]
Description=orchestrate: starts nfsdcld and statd with their lists on the replicated disk
DefaultDependencies=no
Requires=nfs-mountd.service
After=nfs-mountd.service rpc_pipefs.target proc-fs-nfsd.mount rpcbind.socket
Before=nfsdcld.service rpc-statd.service nfs-server.service

[Service]
Type=oneshot
ExecStart=/bin/sh {SERVER} take-state
TimeoutStartSec={{patience}}
"""
SERVER_DROP_IN = f"""\
[Unit]
Conflicts=shutdown.target
Before=shutdown.target
After={{mount_unit}}
Wants=orchestrate-nfs-state.service

[Service]
ExecStart=
ExecStart=/bin/sh {SERVER} serve
ExecStop=
ExecStop=/bin/sh {SERVER} stop-serving
ExecStopPost=
ExecStopPost=-/bin/sh {SERVER} release-state
ExecStopPost=/usr/sbin/exportfs -au
ExecStopPost=/usr/sbin/exportfs -f
"""
"""systemd skips ExecStop if a start is cancelled, and the kernel's threads may run by then. `release-state` stops them
before the exports go, because a server without exports answers "Permission denied", also to a `hard` mount."""


def followed_address(config: Config) -> str:
    """`nfs_address` as ctdb and `ip` spell it."""
    return config.nfs_address and str(ipaddress.ip_address(config.nfs_address))


def render_exports(config: Config) -> str:
    """In the form of exports(5)."""
    return NOTICE + "".join(_export_line(config, export) for export in config.export.values())


def _path(config: Config, export: ExportSection) -> bytes:
    return "/".join((config.mount_of(export), *export.folder_names)).encode()


def escaped_path(config: Config, export: ExportSection) -> str:
    """As its lines begin."""
    return NEEDS_ESCAPE.sub(lambda found: b"\\%03o" % found[0][0], _path(config, export)).decode()


def _export_line(config: Config, export: ExportSection) -> str:
    """Each file handle has the fsid, so it depends only on the path that clients mount."""
    mount = config.mount_of(export)
    path = _path(config, export)
    flavours = [one for one in export.option_list if one.startswith("sec=")]  # rw and squashing count only behind it
    options = ["sync", SUBTREE_CHECK if checks_subtree(export.option_list) else f"no_{SUBTREE_CHECK}"]
    if not NEEDS_ESCAPE.search(mount.encode()):  # exportfs passes an option on without its escapes
        options.append(f"mountpoint={mount}/")
    options += (one for one in export.option_list if one not in flavours and checks_subtree([one]) is None)
    if not any(one.startswith("fsid=") for one in options):
        options.append(f"fsid={hashlib.sha256(path).hexdigest()[:32]}")
    clients = sorted(
        (*_rank_and_spelling(client), right)
        for right, listed in (("ro", export.read), ("rw", export.write))
        for client in listed
    )
    escaped = escaped_path(config, export)
    return "".join(f"{escaped} {client}({','.join((*flavours, right, *options))})\n" for _, client, right in clients)


def _rank_and_spelling(client: str) -> tuple[int, str]:
    """Among networks, and among patterns, the first one that fits counts. So the narrower one comes first."""
    if HOST_NAMES.fullmatch(client):
        return -len(client), client
    network = ipaddress.ip_network(client)
    return -network.prefixlen, str(network.network_address if network.num_addresses == 1 else network)


def render_server_script(config: Config) -> str:
    """`server.sh`, behind its variables."""
    values = {
        "mount": config.nfs_mount,
        "state": f"{config.nfs_mount}/{STATE_FOLDER}/nfs",
        "address": followed_address(config),
        "lease_seconds": str(LEASE_SECONDS),
        "grace_seconds": str(GRACE_SECONDS),
    }
    lines = "".join(f"{name}={shlex.quote(value)}\n" for name, value in values.items())
    return NOTICE + lines + read_scripts("subjects/exports/look.sh", "subjects/exports/server.sh")


def nfs_files(config: Config, node: str) -> Iterator[NodeFile]:
    """The files of one node. A server that never moves keeps its lists of clients where its distribution does."""
    if not config.export or node not in config.storage_nodes or config.nfs.node not in ("", node):
        return
    if settings := _server_settings(config):  # first, because exports without it mean a server with NFS 3
        yield NodeFile(PLACES["NFS_CONF"], NOTICE + settings, ours=True, describe=_describe_versions)
    yield NodeFile(EXPORTS, render_exports(config), describe=_describe_exports)
    if not config.nfs_address:
        return
    yield NodeFile(SERVER, render_server_script(config), ours=True)
    # ctdb moves the address while GFS2 still waits for a fence. A server that starts without its lists frees all locks.
    patience = "infinity" if config.has_gfs2 else "90"
    yield NodeFile(STATE_UNIT_PATH, NOTICE + STATE_UNIT.format(patience=patience), ours=True)
    yield _drop_in("nfs-server", SERVER_DROP_IN.format(mount_unit=mount_unit_name(config.nfs_mount)))
    yield _drop_in("rpc-statd-notify", f"[Unit]\nConditionPathExists=!{SETTINGS}\n")  # it would end the grace period
    if config.has_gfs2:
        yield _drop_in("ctdb", f"[Service]\nExecStopPost=-/bin/sh {SERVER} stop\n")
        for number, events in (
            ("09", "takeip | monitor"),
            ("11", "releaseip"),
        ):  # 10.interface adds and removes the address
            script = f'#!/bin/sh\n{NOTICE}case $1 in {events}) exec /bin/sh {SERVER} "$@" ;; esac\n'
            yield NodeFile(PLACES["NFS_EVENT_SCRIPT"].replace("NUMBER", str(number)), script, "0755", ours=True)


def _server_settings(config: Config) -> str:
    """In the form of nfs.conf(5)."""
    versions = {None: "", True: "[nfsd]\nvers3 = y\n", False: f"[nfsd]\n{ONLY_NFS4_LINE}\n"}[config.nfs.version3]
    return versions + f"[general]\ninclude = -{SETTINGS}\n" * bool(config.nfs_address)


def _describe_exports(file: NodeFile, on_node: TextsOnNode) -> Iterator[Change]:
    return describe_export_changes(on_node(file.path), file.text)


def _describe_versions(file: NodeFile, on_node: TextsOnNode) -> Iterator[Change]:
    return describe_version_changes(on_node(EXPORTS), on_node(file.path), file.text)


def _drop_in(unit: str, text: str) -> NodeFile:
    return NodeFile(PLACES["NFS_DROP_IN"].replace("UNIT", unit), NOTICE + text, ours=True)
