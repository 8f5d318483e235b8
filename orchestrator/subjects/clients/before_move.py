"""The open files of a service, as `orchestrate move` shows them before it begins."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import frozen

from orchestrator.subjects.clients.look import NFS, SMB, clients_script, parse_clients
from orchestrator.subjects.service.section import ServiceSection
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.sanitize import printable
from states.model.distributions import all_unit_names

MOST_LINES, SMBSTATUS_SECONDS = 10, 5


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
    return clients_script([section.mount], seconds=SMBSTATUS_SECONDS)


def parse_open_files(text: str, section: ServiceSection) -> OpenFiles:
    """Each file of the service's mount once for each of its clients."""
    found, protocols = parse_clients({"": text}), protocols_of(section)
    top = f"{found.real_mounts.get(section.mount)}/"
    once: dict[tuple[str, str, str], OpenFile] = {}
    for one in found.files:
        is_inside = one.inode.rpartition(":")[0] in found.devices if one.inode else one.path.startswith(top)
        if is_inside and one.session.protocol in protocols and one.path not in found.folders.values():
            key = one.session.protocol, one.path.removeprefix(top), one.session.who
            once.setdefault(key, OpenFile(*key, one.locked))
    unread = {one.protocol for one in found.unasked} if found.real_mounts else set(protocols)
    if OutputSections.parse(text).get("smb") is None:  # its unit runs, but no smbd was found
        unread.add(SMB)
    files = sorted(once.values(), key=lambda one: (not one.locked, one.protocol != SMB, one.path, one.client))
    return OpenFiles(tuple(files), tuple(one for one in protocols if one in unread))


def open_files_lines(found: OpenFiles) -> Iterator[str]:
    """No line if no file is open. Clients choose the names, so no character of these may steer a terminal."""
    for protocol in found.unread:
        yield f"The {protocol} server did not tell which files are open."
    if not found.files:
        return
    opened, locked = {one.path for one in found.files}, {one.path for one in found.files if one.locked}
    yield f"{len(opened)} {'file is' if len(opened) == 1 else 'files are'} open, {len(locked) or 'none'} locked:"
    for one in found.files[:MOST_LINES]:
        who = ", ".join(filter(None, (one.protocol, one.client)))
        yield printable(f"  {'locked' if one.locked else 'open  '}  {one.path}  ({who})")
    if len(found.files) > MOST_LINES:
        yield f"  and {len(found.files) - MOST_LINES} more, which --json lists"
    if any(one.locked and one.protocol == SMB for one in found.files):
        yield "SMB locks do not move along. These users should save, and open their files again."
