"""Finds mistakes in the sections [export.NAME]."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator
from itertools import permutations

from orchestrator.config.file_server import place_problems
from orchestrator.config.sections import Config
from orchestrator.config.unfit_characters import describe_unfit_character
from orchestrator.subjects.exports.section import ExportSection
from orchestrator.subjects.shares.access import lies_in
from orchestrator.subjects.shares.section import HIDDEN_FOLDERS
from orchestrator.subjects.shares.validate import MOST_FOLDER_BYTES

HOST_NAMES = re.compile(r"\*|@[\w.-]{1,253}|(?=.*[A-Za-z])[\w*?][\w*?.-]{0,252}", re.ASCII)
OPTION = re.compile(
    r"(no_)?(root_squash|all_squash|subtree_check|wdelay|acl)|(in)?secure(_locks)?|a?sync|nordirplus|security_label"
    r"|anon[ug]id=[0-9]{1,10}|fsid=([0-9]{1,9}|root|([0-9a-fA-F][-:]?){32})"
    r"|sec=((sys|none|krb5[ip]?)(:(?!$)|$))+|xprtsec=((none|m?tls)(:(?!$)|$))+"
)
"""exportfs stops reading a file at an option that it does not know."""
MOST_PATH_BYTES = 1000


def mistakes(config: Config) -> Iterator[str]:
    """Yield the mistakes in the sections [export.NAME], each as `key: what was expected`."""
    for name, export in config.export.items():
        if unfit := describe_unfit_character(name, ""):
            yield f"export.{name}: the name of an export cannot have {unfit}"
            continue
        found = [*place_problems(config, export)] or [*_server_problems(config, export)]
        found += (*_path_problems(config, export), *_client_problems(export), *_option_problems(export))
        yield from (f"export.{name}.{text}" for text in found)
    yield from _clashes(config)


def warnings(config: Config) -> Iterator[str]:
    """Yield a warning for each client that looks like a mistyped address and would be read as a host name. exportfs
    skips a name that it cannot resolve, and still succeeds."""
    for name, export in config.export.items():
        for key, clients in (("read", export.read), ("write", export.write)):
            for client in (one for one in clients if re.fullmatch(r"([0-9]+\.){3}[^.]*[A-Za-z][^.]*", one)):
                yield f'export.{name}.{key}: {client!r} is read as a host name. Write a network like "192.0.2.0/24"'
        if (root := _nfs4_root(config)) and not lies_in(config, export, config.export[root]):
            yield f"export.{name}.path: NFS 4 does not reach it, because fsid=0 makes the export {root} the root. Remove fsid=0"


def _nfs4_root(config: Config) -> str:
    return next((name for name, one in config.export.items() if {"fsid=0", "fsid=root"} & set(one.option_list)), "")


def path_to_mount(config: Config, export: ExportSection) -> str:
    """Return the path that clients mount. In NFS 4, it begins at an export with fsid=0, as exports(5) says."""
    if (root := config.export.get(_nfs4_root(config))) is None or not lies_in(config, export, root):
        return config.folder_of(export)
    return "/" + "/".join(export.folder_names[len(root.folder_names) :])


def _server_problems(config: Config, export: ExportSection) -> Iterator[str]:
    if export.service and export.service != config.nfs_service:
        yield f"service: {config.nfs_service} has exports already, and a node runs only one NFS server"
    elif export.service and not config.nfs_address:
        yield f"service: clients could not follow a move, because [service.{export.service}] has no `address`"
    elif not (config.nfs_address or config.nfs.node):
        yield "filesystem: one node at a time serves NFS. Write `addresses` in [samba], or `node` in [nfs]"


def _path_problems(config: Config, export: ExportSection) -> Iterator[str]:
    names = export.folder_names
    if export.path.startswith("/") or ".." in names:
        yield f"path: a path inside the mount was expected, such as 'backup', found {export.path!r}"
    elif not names:
        yield "path: a folder was expected, because the top of the mount has the server's own state"
    elif names[0] in HIDDEN_FOLDERS:
        yield f"path: {names[0]} belongs to the server itself, and no client may reach it"
    elif unfit := describe_unfit_character(export.path, "\\"):
        yield f"path: the folder of an export cannot have {unfit}"
    elif any(len(name.encode()) > MOST_FOLDER_BYTES for name in names):
        yield f"path: the name of a folder has at most {MOST_FOLDER_BYTES} bytes"
    elif len(config.folder_of(export).encode()) > MOST_PATH_BYTES:
        yield f"path: with the mount, it has at most {MOST_PATH_BYTES} bytes"


def _client_problems(export: ExportSection) -> Iterator[str]:
    if not export.read and not export.write:
        yield 'write: the machines that may use it were expected in `read` or `write`, such as ["192.0.2.0/24"]'
    seen = set()
    for key, client in (*(("read", one) for one in export.read), *(("write", one) for one in export.write)):
        meant = client.lower()
        if not HOST_NAMES.fullmatch(client):
            try:
                place = ipaddress.ip_interface("" if "%" in client else client)
            except ValueError:
                yield f'{key}: an address, a network such as "192.0.2.0/24" or a host name was expected, found {client!r}'
                continue
            meant = str(place.network)
            if place.ip != place.network.network_address:
                yield f'{key}: write "{place.ip}" for one machine, or "{meant}" for its network, in place of {client!r}'
        if meant in seen:
            yield f"{key}: {client} is named twice. A machine that may write may also read"
        seen.add(meant)


def _option_problems(export: ExportSection) -> Iterator[str]:
    for option in export.option_list:
        if option in ("ro", "rw"):
            yield f"options: say {option} with `read` and `write`"
        elif not OPTION.fullmatch(option):
            yield f"options: {option!r} is not possible here. Usual ones are no_root_squash, all_squash, anonuid=N, insecure"


def _clashes(config: Config) -> Iterator[str]:
    for (outer_name, outer), (name, export) in permutations(config.export.items(), 2):
        above, own = ((config.mount_of(one), *one.folder_names) for one in (outer, export))
        numbers = {one for one in export.option_list if one.startswith("fsid=")} & set(outer.option_list)
        if above == own and outer_name < name:
            yield f"export.{name}.path: export {outer_name} has the same folder. Name all machines in one of them"
        elif above == own[:-1][: len(above)] and outer.write:
            yield f"export.{name}.path: it lies in export {outer_name}, whose clients could replace it with a link"
        elif numbers and outer_name < name:
            yield f"export.{name}.options: export {outer_name} has {min(numbers)}, too, so clients would mix them up"
