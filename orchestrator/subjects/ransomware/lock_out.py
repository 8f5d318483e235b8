"""The parts of smb.conf that lock a client out, and that tell clients the room before a stop. Runs on a node.

A user is refused by `invalid users`, and so cannot read either. Samba has no list that takes only the right to write
from one member of a group. An include by the user's name would not do, because one smbd can serve several users.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from pathlib import Path

from orchestrator.subjects.ransomware import places
from orchestrator.subjects.versions.store import read_note, replace_file
from orchestrator.subjects.versions.writers import READ_ONLY
from orchestrator.text.node_parts import PLACES
from orchestrator.text.node_records import RECORD_PATHS
from states.subjects.ransomware.incident import Client

BARRED_FILE = Path(RECORD_PATHS["BARRED_USERS_FILE"])
DFREE_SECONDS = 5


def write_restrictions(
    folder: Path, lists: Mapping[str | None, str], clients: Collection[Client], *, limits_room: bool
) -> bool:
    """Write the files that the shares include from this folder, and return whether one has changed. `lists`: the
    owner's `invalid users` that hold, by the argument of `share_file`. A running smbd keeps a setting whose line is only
    removed, so `remove_idle_files` follows the reload."""
    machines = {places.machine_file(folder, one.address) for one in clients if not one.is_known}
    wanted = dict.fromkeys(machines, READ_ONLY)
    for share, own in lists.items():
        if clients or limits_room or any(places.share_file(one, share).exists() for one in places.lock_out_folders()):
            wanted[places.share_file(folder, share)] = (
                f"invalid users = {own}{_names_of(clients)}\n"
                f"dfree command = {PLACES['FREE_ROOM_PROGRAM'] * limits_room}\n"
                f"dfree cache time = {DFREE_SECONDS * limits_room}\n"
                f"include = {places.machine_file(folder, '%I')}\n"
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
    files = [path for one in places.lock_out_folders() for path in places.machine_file(one, "").parent.glob("*.conf")]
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
    for folder in places.lock_out_folders():
        for path in places.share_file(folder, None).parent.glob("*.conf"):
            path.unlink()
