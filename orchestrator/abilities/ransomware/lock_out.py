"""The parts of smb.conf that lock a client out, and that tell clients the room before a stop. Runs on a node.

A user is refused by `invalid users`, and so cannot read either. Samba has no list that takes only the right to write
from one member of a group. An include by the user's name would not do, because one smbd can serve several users.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from pathlib import Path

from orchestrator.abilities.ransomware import places
from orchestrator.abilities.versions.store import read_note, replace_file
from orchestrator.abilities.versions.writers import READ_ONLY
from orchestrator.text.node_parts import PLACES
from orchestrator.text.node_records import RECORD_PATHS
from states.abilities.ransomware.incident import Client

BARRED_FILE = Path(RECORD_PATHS["BARRED_USERS_FILE"])
DFREE_SECONDS = 5


def write_restrictions(lists: Mapping[str | None, str], clients: Collection[Client], *, limits_room: bool) -> bool:
    """Write the files that the shares include, and return whether one has changed. `lists`: the owner's `invalid
    users` that hold, by the argument of `share_file`. A running smbd keeps a setting whose line is only removed, so a file is emptied by
    `remove_idle_files` after the reload."""
    users = "".join(f' "{name}"' for name in sorted({one.user for one in clients if one.is_known}))
    machines = {places.MACHINES_DIR / f"{one.address}.conf" for one in clients if not one.is_known}
    wanted = dict.fromkeys(machines, READ_ONLY)
    for share, own in lists.items():
        if clients or limits_room or places.share_file(share).exists():
            lines = [f"invalid users = {own}{users}", f"dfree command = {PLACES['FREE_ROOM_PROGRAM'] * limits_room}"]
            lines += [f"dfree cache time = {DFREE_SECONDS * limits_room}", f"include = {places.MACHINES_DIR}/%I.conf"]
            wanted[places.share_file(share)] = "\n".join(lines) + "\n"
    changed = {path: text for path, text in wanted.items() if read_note(path) != text.strip()}
    if changed:
        places.FOLDER.mkdir(0o700, parents=True, exist_ok=True)
    for path, text in changed.items():
        replace_file(path, text)
    freed = set(places.MACHINES_DIR.glob("*.conf")) - machines
    for path in freed:
        path.unlink()
    if changed and users and (barred := read_note(BARRED_FILE)):  # it comes later, and replaces our list
        replace_file(BARRED_FILE, re.sub(r"(?m)^\tinvalid users =.*", lambda line: line[0] + users, barred) + "\n")
    return bool(changed or freed)


def remove_idle_files() -> None:
    """Remove the files of the shares, when nothing is restricted and smbd has read them."""
    for path in places.SHARES_DIR.glob("*.conf"):
        path.unlink()
