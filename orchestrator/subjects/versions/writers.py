"""Stops the writes of SMB and NFS clients, and lets them go on. Clients can still read, and the servers still answer, so
no probe takes the node for dead. Runs on a node."""

from __future__ import annotations

import os
import re
import signal
import stat
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from orchestrator.subjects.shares.section import HIDDEN_FOLDERS
from orchestrator.subjects.versions import places
from orchestrator.subjects.versions.answers import NodeError
from orchestrator.subjects.versions.node_tools import mount_points, read_note, replace_file, run, sync_paths, unescape
from orchestrator.text.node_parts import PLACES
from orchestrator.text.read_shell_scripts import read_scripts

READ_ONLY = "read only = yes\nwrite list =\n"
EXPORT_TABLE = Path("/var/lib/nfs/etab")
WRITABLE_EXPORT = re.compile(r"^(\S+)\t(\S+)\(((?:\S*,)?rw(?:,\S*)?)\)$", re.MULTILINE)
OWNERS_SLIP = re.compile(r"/etc/exports(?!\.d/orchestrate\.)|Failed to (stat|resolve) |No (options|host name) ")


def stopped_by() -> str:
    """The node whose pool has stopped the writes; "" if clients may write."""
    return read_note(places.STOPPED_FILE).partition("\n")[0].removeprefix("# ")


def note_stop(node: str) -> None:
    """Write the file that makes every new SMB connection read-only. This does not wait for a disk."""
    replace_file(places.STOPPED_FILE, f"# {node}\n{READ_ONLY}")


def _smbd_processes() -> Iterator[Path]:
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(FileNotFoundError, ProcessLookupError):  # it has ended
            if (process / "comm").read_bytes().startswith(b"smbd"):
                yield process


def is_clients_file(path: str, mounts: Sequence[str]) -> bool:
    """Whether a path lies in one of the mounts, and outside the server's own folders."""
    below = (path.removeprefix(f"{mount}/") for mount in mounts if path.startswith(f"{mount}/"))
    return any(rest.partition("/")[0] not in HIDDEN_FOLDERS for rest in below)


def end_writing_sessions(mounts: Sequence[str]) -> list[str]:
    """Kill each smbd that has a client's file open for writing, and return those files. A session that ended in order
    would leave its durable handles, with which the client could go on writing."""
    cut = []
    for process in _smbd_processes():
        if paths := files_open_for_writing(int(process.name), mounts):
            with suppress(ProcessLookupError):
                os.kill(int(process.name), signal.SIGKILL)
                cut += paths
    return cut


def install_free_room_program() -> None:
    """Write the program that tells Samba what `show_room` has noted."""
    program, text = Path(PLACES["FREE_ROOM_PROGRAM"]), read_scripts("subjects/versions/free_room.sh")
    if read_note(program) != text.strip():
        replace_file(program, text, durably=True)
    program.chmod(0o755)


def show_quotas(lines: str) -> None:
    """Note the quotas for the program that tells Samba the room."""
    if (read_note(places.QUOTAS_FILE) or "") != lines.strip():
        replace_file(places.QUOTAS_FILE, lines)


def show_room(writable_bytes: int) -> None:
    """Note how much clients can write before they are stopped. smbd reads that as the client's user."""
    if read_note(places.ROOM_FILE) != str(writable_bytes // 1024):
        replace_file(places.ROOM_FILE, f"{writable_bytes // 1024}\n")


def files_open_for_writing(pid: int, mounts: Sequence[str]) -> list[str]:
    """Return the clients' files that a process has open for writing; none if it has ended."""
    found = []
    with suppress(FileNotFoundError, ProcessLookupError):
        for link in Path(f"/proc/{pid}/fd").iterdir():
            with suppress(FileNotFoundError, ProcessLookupError):  # it was closed
                if link.lstat().st_mode & stat.S_IWUSR:
                    found.append(str(link.readlink()))
    return [path for path in found if is_clients_file(path, mounts)]


def writable_exports(table: str, mounts: Sequence[str]) -> list[tuple[str, str]]:
    """Return the read-only options and CLIENT:PATH of each writable export in the mounts. `table`: the text of etab."""
    return [
        (re.sub(r"(?<![^,])rw(?![^,])", "ro", options), f"{f'[{client}]' if ':' in client else client}:{path}")
        for escaped, client, options in WRITABLE_EXPORT.findall(table)
        if any(f"{(path := unescape(escaped))}/".startswith(f"{mount}/") for mount in mounts)
    ]


def close_exports(mounts: Sequence[str]) -> None:
    """Make the exports in the mounts read-only. Starts no process if none is writable. Each start of the NFS server
    makes them writable again."""
    for options, export in writable_exports(read_note(EXPORT_TABLE), mounts):
        run("exportfs", "-i", "-o", options, export)


def _serves(mounts: Sequence[str]) -> bool:
    return not mount_points().isdisjoint(mounts)


def serves_smb(mounts: Sequence[str]) -> bool:
    """Whether smbd runs, and this node has one of the mounts. A standby has no clients, but its trials start an smbd."""
    return _serves(mounts) and any(_smbd_processes())


def reload_shares(mounts: Sequence[str]) -> None:
    """Have smbd reload its configuration, if this node serves. A client whose rights have changed has to connect
    again."""
    if serves_smb(mounts):
        run("smbcontrol", "smbd", "reload-config")
        run("smbcontrol", "smbd", "close-denied-share", "*")


def let_writes_go_on(mounts: Sequence[str]) -> None:
    """Let SMB and NFS clients write again. The call can be repeated."""
    places.STOP_WANTED_FILE.unlink(missing_ok=True)
    places.STOPPED_FILE.unlink(missing_ok=True)
    places.CUT_FILE.unlink(missing_ok=True)
    sync_paths(places.STOPPED_FILE.parent)
    try:
        if _serves(mounts) and read_note(EXPORT_TABLE):
            _reload_exports()
    finally:
        reload_shares(mounts)


def _reload_exports() -> None:
    """Reload the exports, and ignore mistakes in the owner's own files. exportfs fails for such a mistake but exports
    all else, and `check` names the mistake."""
    try:
        run("exportfs", "-r")
    except NodeError as error:
        before, *complaints = str(error).split("exportfs: ")
        if before or not all(map(OWNERS_SLIP.match, complaints)):
            raise
