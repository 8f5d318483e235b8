"""A node's copies of the incidents. Only its guard changes them; others leave theirs in its inbox. Runs on a node."""

from __future__ import annotations

import json
import secrets
import shlex
import time
from collections.abc import Iterable, Iterator
from pathlib import Path

from orchestrator.subjects.ransomware import places
from orchestrator.subjects.versions.store import read_note, replace_file
from states.subjects.ransomware.incident import RansomwareIncident, merge_incidents
from states.subjects.ransomware.mass_change import MassChange
from states.subjects.versions.room import DAY_SECONDS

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
    return merge_incidents(parse_incidents(map(read_note, places.INCIDENTS_DIR.glob("[!.]*"))))


def is_forgotten(incident: RansomwareIncident) -> bool:
    """An incident that has ended stays for a while, so that a node which was off learns of its end."""
    return bool(incident.ended_at) and time.time() - incident.ended_at > KEPT_SECONDS


def write_incidents(incidents: list[RansomwareIncident], stored: Iterable[RansomwareIncident]) -> None:
    """Make the node's records these. `stored`: what the records are now."""
    before = {one.name: one for one in stored}
    for one in incidents:
        if before.pop(one.name, None) != one:
            places.FOLDER.mkdir(0o700, parents=True, exist_ok=True)
            replace_file(places.INCIDENTS_DIR / one.name, json.dumps(one.to_json()), durably=True)
    for name in before:
        (places.INCIDENTS_DIR / name).unlink(missing_ok=True)


def set_marks(incidents: list[RansomwareIncident]) -> None:
    """Set the empty files by which the probes and the backup know of incidents."""
    marks = {
        places.STANDING_FILE: any(not one.ended_at for one in incidents),
        places.UNDECIDED_FILE: any(one.is_undecided for one in incidents),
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
        return frozenset(MassChange(*one) for one in json.loads(read_note(places.MASS_CHANGES_FILE)))
    except (ValueError, TypeError):
        return frozenset()


def write_mass_changes(changes: Iterable[MassChange]) -> None:
    """Replace the node's record."""
    places.FOLDER.mkdir(0o700, parents=True, exist_ok=True)
    replace_file(places.MASS_CHANGES_FILE, json.dumps(sorted(changes)), durably=True)


def delivery_script(incidents: Iterable[RansomwareIncident]) -> str:
    """Return a shell script that leaves these in the inbox of the node which runs it."""
    text = json.dumps([one.to_json() for one in incidents])
    return script_that_leaves(places.INBOX_DIR / f"{secrets.token_hex(8)}.json", text)


def script_that_leaves(path: Path, text: str) -> str:
    """Return a shell script that writes a file of the inbox."""
    return f"umask 077 && mkdir -p {path.parent} && printf %s {shlex.quote(text)} >{path}.new && mv {path}.new {path}"
