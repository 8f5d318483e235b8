"""A node's copies of the incidents. Only its guard changes them; others leave theirs in its inbox. Runs on a node."""

from __future__ import annotations

import json
import secrets
import shlex
import time
from collections.abc import Iterable, Iterator

from orchestrator.abilities.ransomware import places
from orchestrator.abilities.versions.store import read_note, replace_file
from states.abilities.ransomware.incident import Incident, merge_incidents
from states.abilities.versions.room import DAY_SECONDS

KEPT_SECONDS = 90 * DAY_SECONDS


def parse_incidents(texts: Iterable[str]) -> Iterator[Incident]:
    """A damaged record is skipped, and the other node sends it again."""
    for text in texts:
        try:
            yield Incident.from_json(json.loads(text))
        except (ValueError, KeyError, TypeError):
            continue


def read_incidents() -> list[Incident]:
    """Return all that this node has, the oldest first."""
    return merge_incidents(parse_incidents(map(read_note, places.INCIDENTS_DIR.glob("[!.]*"))))


def is_forgotten(incident: Incident) -> bool:
    """An incident that has ended stays for a while, so that a node which was off learns of its end."""
    return bool(incident.ended_at) and time.time() - incident.ended_at > KEPT_SECONDS


def write_incidents(incidents: list[Incident], stored: Iterable[Incident]) -> None:
    """Make the node's records these, and set the marks for the probes. `stored`: what the records are now."""
    places.FOLDER.mkdir(0o700, parents=True, exist_ok=True)
    before = {one.name: one for one in stored}
    for one in incidents:
        if before.pop(one.name, None) != one:
            replace_file(places.INCIDENTS_DIR / one.name, json.dumps(one.to_json()), durably=True)
    for name in before:
        (places.INCIDENTS_DIR / name).unlink(missing_ok=True)
    marks = {
        places.UNDECIDED_FILE: any(one.is_undecided for one in incidents),
        places.STANDING_FILE: any(not one.ended_at for one in incidents),
    }
    for path, is_set in marks.items():
        if is_set:
            path.touch()
        else:
            path.unlink(missing_ok=True)


def delivery_script(incidents: Iterable[Incident]) -> str:
    """Return a shell script that leaves these in the inbox of the node which runs it."""
    name, text = places.INBOX_DIR / secrets.token_hex(8), json.dumps([one.to_json() for one in incidents])
    return f"umask 077 && mkdir -p {places.INBOX_DIR} && printf %s {shlex.quote(text)} >{name} && mv {name} {name}.json"
