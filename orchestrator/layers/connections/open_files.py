"""Asks Samba and the NFS server of a service which files their clients have open."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Iterator

from attrs import frozen

from orchestrator.config.service import ServiceSection
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.distributions import all_unit_names

SMB, NFS = "SMB", "NFS"


@frozen
class OpenFile:
    """`path`: inside the mount; NFSv4 tells only its last two names. `client`: "" if the server does not tell it."""

    protocol: str
    path: str
    client: str
    locked: bool


@frozen
class OpenFiles:
    """`files`: the locked ones first. `unread`: the protocols whose server did not tell."""

    files: tuple[OpenFile, ...] = ()
    unread: tuple[str, ...] = ()


def protocols_of(section: ServiceSection) -> tuple[str, ...]:
    """Those that a service serves from its mount."""
    units = {unit.removesuffix(".service") for unit in section.units if section.mount}
    return tuple(name for name, kind in ((SMB, "samba"), (NFS, "nfs")) if units & set(all_unit_names(kind)))


def open_files_script(section: ServiceSection) -> str:
    """What the node that serves runs."""
    call = shlex.join(("look_open_files", section.mount, *protocols_of(section)))
    return f"{read_scripts('node/look.sh', 'layers/connections/open_files.sh')}\n{call}"


def parse_open_files(text: str, section: ServiceSection) -> OpenFiles:
    """Each file once for each of its clients."""
    sections, protocols = OutputSections.parse(text), protocols_of(section)
    found = [*_nfs4_files(sections.get("nfs4") or ""), *_nfs3_files(sections.get("nfs3") or "")]
    unread = [NFS] if NFS in protocols and sections.get("nfs3") is None else []
    try:
        found += _smb_files(sections.get("smb") or "", f"{sections.get('top')}/") if SMB in protocols else ()
    except (ValueError, LookupError, TypeError, AttributeError):  # Samba before 4.17 prints no JSON
        unread.insert(0, SMB)
    once = {(one.protocol, one.path, one.client): one for one in sorted(found, key=lambda one: one.locked)}
    files = sorted(once.values(), key=lambda one: (not one.locked, one.protocol != SMB, one.path, one.client))
    return OpenFiles(tuple(files), tuple(unread))


def _smb_files(text: str, top: str) -> Iterator[OpenFile]:
    """A file also counts as locked if its client lets no other one write, as office programs do."""
    status = json.loads(re.sub(r"(?<=: )-?\ufffd", "0", text))  # `sanitize_text` has replaced the longest numbers
    clients = {
        one["server_id"]["pid"]: f"{one['username']} at {one['remote_machine']}" for one in status["sessions"].values()
    }
    for path, file in status.get("open_files", {}).items():
        locks = status.get("byte_range_locks", {}).get(path, {}).get("locks", ())
        for one in file["opens"].values() if path.startswith(top) and file["filename"] != "." else ():
            process, access = one["server_id"]["pid"], one["access_mask"]
            excludes = not one["sharemode"]["WRITE"] and (access["READ_DATA"] or access["WRITE_DATA"])
            locked = bool(excludes) or any(lock["server_id"]["pid"] == process for lock in locks)
            yield OpenFile(SMB, path.removeprefix(top), clients.get(process, ""), locked)


def _nfs4_files(text: str) -> Iterator[OpenFile]:
    clients = dict(re.findall(r'^(\S+)/info:address: "\[?(.*?)\]?:\d+"$', text, re.MULTILINE))
    states = re.findall(r'^(\S+)/states:.*? type: (open|lock),.*? filename: "(.*?)", owner', text, re.MULTILINE)
    for folder, kind, name in states:
        yield OpenFile(NFS, name, clients.get(folder, ""), kind == "lock")


def _nfs3_files(text: str) -> Iterator[OpenFile]:
    for inode, path in dict(re.findall(r"^(\d+) ?(.*)", text, re.MULTILINE)).items():
        yield OpenFile(NFS, path or f"inode {inode}", "", locked=True)
