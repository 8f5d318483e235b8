"""A node's copies of the incidents. Only its guard changes them; others leave theirs in its inbox. Runs on a node."""

from __future__ import annotations

import hashlib
import json
import secrets
import shlex
import time
from collections.abc import Iterable, Iterator
from pathlib import Path

from orchestrator.subjects.versions.node_tools import read_note, replace_file
from orchestrator.text.node_records import RECORD_PATHS, RUN, STATE
from states.subjects.ransomware.incident import MassChange, RansomwareIncident, merge_incidents
from states.subjects.versions.room import DAY_SECONDS

FOLDER = Path(STATE, "ransomware")
INCIDENTS_DIR = FOLDER / "incidents"  # /NAME: JSON; until 90 days after its end
UNDECIDED_FILE = Path(RECORD_PATHS["UNDECIDED_FILE"])
COMPARED_FILE = FOLDER / "compared"  # JSON: the newest version that was found undamaged
MASS_CHANGES_FILE = FOLDER / "mass-changes"  # JSON: those of the last two weeks
RUN_FOLDER = Path(RUN, "ransomware")
STANDING_FILE = RUN_FOLDER / "standing"  # empty; while an incident has not ended
INBOX_DIR = Path(RUN, "ransomware-inbox")  # /ANY.json: incidents from a command or the other node, until they are read
OBSERVED_FILE = INBOX_DIR / "observed"  # JSON: what the other node has seen beside that, until it is read
UNFINISHED_NAME = "ransomware-restore"  # in the server's folder of a mount: what a restore has begun to write


def lock_out_folders() -> tuple[Path, Path]:
    """Each has the same parts of smb.conf. The first one outlasts a reboot. Samba reads the second one later, and it
    can be written while the system disk is full."""
    return FOLDER, RUN_FOLDER


def share_file(folder: Path, own_list: str | None) -> Path:
    """Return the file that a share includes, which exists while somebody is locked out or room is limited. `own_list`:
    the `invalid users` of the share's options, which that file repeats."""
    name = "all" if own_list is None else hashlib.sha256(own_list.encode()).hexdigest()[:12]
    return folder / "shares" / f"{name}.conf"


def machine_file(folder: Path, address: str) -> Path:
    """Return the file that exists while this machine may only read."""
    return folder / "machines" / f"{address}.conf"


KEPT_SECONDS = 90 * DAY_SECONDS


def parse_incidents(texts: Iterable[str]) -> Iterator[RansomwareIncident]:
    """A damaged record is skipped, and the other node sends it again."""
    for text in texts:
        try:
            yield RansomwareIncident.from_json(json.loads(text))
        except (ValueError, KeyError, TypeError):
            continue


def read_incidents() -> list[RansomwareIncident]:
    """Return all that this node has, the oldest first."""
    return merge_incidents(parse_incidents(map(read_note, INCIDENTS_DIR.glob("[!.]*"))))


def is_forgotten(incident: RansomwareIncident) -> bool:
    """An incident that has ended stays for a while, so that a node which was off learns of its end."""
    return bool(incident.ended_at) and time.time() - incident.ended_at > KEPT_SECONDS


def write_incidents(incidents: list[RansomwareIncident], stored: Iterable[RansomwareIncident]) -> None:
    """Make the node's records these. `stored`: what the records are now."""
    before = {one.name: one for one in stored}
    for one in incidents:
        if before.pop(one.name, None) != one:
            FOLDER.mkdir(0o700, parents=True, exist_ok=True)
            replace_file(INCIDENTS_DIR / one.name, json.dumps(one.to_json()), durably=True)
    for name in before:
        (INCIDENTS_DIR / name).unlink(missing_ok=True)


def set_marks(incidents: list[RansomwareIncident]) -> None:
    """Set the empty files by which the probes and the backup know of incidents."""
    marks = {
        STANDING_FILE: any(not one.ended_at for one in incidents),
        UNDECIDED_FILE: any(one.is_undecided for one in incidents),
    }
    for path, is_set in marks.items():
        if is_set:
            path.parent.mkdir(0o700, parents=True, exist_ok=True)
            path.touch()
        else:
            path.unlink(missing_ok=True)


def read_mass_changes() -> frozenset[MassChange]:
    """A damaged record counts as empty, and the other node sends its own again."""
    try:
        return frozenset(MassChange(*one) for one in json.loads(read_note(MASS_CHANGES_FILE)))
    except (ValueError, TypeError):
        return frozenset()


def write_mass_changes(changes: Iterable[MassChange]) -> None:
    """Replace the node's record."""
    FOLDER.mkdir(0o700, parents=True, exist_ok=True)
    replace_file(MASS_CHANGES_FILE, json.dumps(sorted(changes)), durably=True)


def delivery_script(incidents: Iterable[RansomwareIncident]) -> str:
    """Return a shell script that leaves these in the inbox of the node which runs it."""
    text = json.dumps([one.to_json() for one in incidents])
    return script_that_leaves(INBOX_DIR / f"{secrets.token_hex(8)}.json", text)


def script_that_leaves(path: Path, text: str) -> str:
    """Return a shell script that writes a file of the inbox."""
    return f"umask 077 && mkdir -p {path.parent} && printf %s {shlex.quote(text)} >{path}.new && mv {path}.new {path}"
