"""Brings this node's Samba in line with the lock-outs. It runs in a thread of the guard, and needs no room on a disk."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping, Sequence
from pathlib import Path

from attrs import define, frozen

from orchestrator.subjects.ransomware import disconnect, records
from orchestrator.subjects.versions.node_tools import read_note, replace_file, run
from orchestrator.subjects.versions.writers import READ_ONLY, serves_smb
from orchestrator.text.node_parts import PLACES
from orchestrator.text.node_records import RECORD_PATHS
from states.subjects.ransomware.incident import Client

# The parts of smb.conf that lock a client out, and that tell clients the room before a stop. Runs on a node.
#
# A user is refused by `invalid users`, and so cannot read either. Samba has no list that takes only the right to
# write from one member of a group. An include by the user's name would not do, because one smbd can serve several
# users.


BARRED_FILE = Path(RECORD_PATHS["BARRED_USERS_FILE"])
DFREE_SECONDS = 5


def write_restrictions(
    folder: Path, lists: Mapping[str | None, str], clients: Collection[Client], *, limits_room: bool
) -> bool:
    """Write the files that the shares include from this folder, and return whether one has changed. `lists`: the
    owner's `invalid users` that hold, by the argument of `share_file`. A running smbd keeps a setting whose line is only
    removed, so `remove_idle_files` follows the reload."""
    machines = {records.machine_file(folder, one.address) for one in clients if not one.is_known}
    wanted = dict.fromkeys(machines, READ_ONLY)
    for share, own in lists.items():
        if clients or limits_room or any(records.share_file(one, share).exists() for one in records.lock_out_folders()):
            wanted[records.share_file(folder, share)] = (
                f"invalid users = {own}{_names_of(clients)}\n"
                f"dfree command = {PLACES['FREE_ROOM_PROGRAM'] * limits_room}\n"
                f"dfree cache time = {DFREE_SECONDS * limits_room}\n"
                f"include = {records.machine_file(folder, '%I')}\n"
            )
    changed = {path: text for path, text in wanted.items() if read_note(path) != text.strip()}
    if changed:
        folder.mkdir(0o700, parents=True, exist_ok=True)
    for path, text in changed.items():
        replace_file(path, text)
    return bool(changed)


def free_machines(clients: Collection[Client]) -> list[Client]:
    """Let all other machines write again, and return those. That needs no room on a disk."""
    stopped = {one.address for one in clients if not one.is_known}
    files = [path for one in records.lock_out_folders() for path in records.machine_file(one, "").parent.glob("*.conf")]
    freed = [path for path in files if path.stem not in stopped]
    for path in freed:
        path.unlink()
    return [Client("", address, is_known=False) for address in {path.stem for path in freed}]


def add_to_barred_users(clients: Collection[Client]) -> None:
    """Samba reads that file later, and its lists replace ours."""
    if (names := _names_of(clients)) and (barred := read_note(BARRED_FILE)):
        replace_file(BARRED_FILE, re.sub(r"(?m)^\tinvalid users =.*", lambda line: line[0] + names, barred) + "\n")


def _names_of(clients: Collection[Client]) -> str:
    return "".join(f' "{name}"' for name in sorted({one.user for one in clients if one.is_known}))


def remove_idle_files() -> None:
    """Remove the files of the shares, when nothing is restricted and smbd has read them."""
    for folder in records.lock_out_folders():
        for path in records.share_file(folder, None).parent.glob("*.conf"):
            path.unlink()


@frozen
class Restrictions:
    """`lists`: see `write_restrictions`. `limits_room`: writes can be stopped soon."""

    clients: frozenset[Client]
    limits_room: bool
    lists: Mapping[str | None, str]


@define
class Enforcer:
    """`note_cut`: gets a client and the files that it had open for writing when it was disconnected. `held`: the
    clients that Samba refuses, and that have no connection left from before."""

    mounts: Sequence[str]
    note_cut: Callable[[Client, list[str]], None]
    held: frozenset[Client] = frozenset()
    _applied: Restrictions | None = None
    _stored: Restrictions | None = None
    _needs_reload: bool = False

    def has_applied(self, wanted: Restrictions) -> bool:
        """Whether nothing is left to do."""
        return wanted == self._applied == self._stored and self.held == wanted.clients

    def apply(self, wanted: Restrictions) -> None:
        """Raises NodeError, OSError and ValueError. The copy for the next boot comes last, as its disk may be full."""
        self.held &= wanted.clients
        if wanted != self._applied:
            self._configure(wanted)
            self._applied = wanted
        if new := wanted.clients - self.held:
            self._disconnect(new)
            self.held |= new
        if wanted.clients or wanted.limits_room:
            write_restrictions(records.FOLDER, wanted.lists, wanted.clients, limits_room=wanted.limits_room)
        self._stored = wanted

    def _configure(self, wanted: Restrictions) -> None:
        freed = free_machines(wanted.clients)
        if write_restrictions(records.RUN_FOLDER, wanted.lists, wanted.clients, limits_room=wanted.limits_room):
            add_to_barred_users(wanted.clients)
            self._needs_reload = True
        if (self._needs_reload or freed) and serves_smb(self.mounts):
            run("smbcontrol", "smbd", "reload-config")
            for connection in disconnect.find_connections(freed) if freed else ():
                disconnect.close_changed_shares(connection)
        self._needs_reload = False
        if not (wanted.clients or wanted.limits_room):
            remove_idle_files()

    def _disconnect(self, clients: frozenset[Client]) -> None:
        if serves_smb(self.mounts):
            for client, paths in disconnect.disconnect(disconnect.find_connections(clients), self.mounts).items():
                self.note_cut(client, paths)
