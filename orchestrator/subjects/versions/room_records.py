"""What a node notes about its room: the versions that have given way, and the figures for the page. Runs on a node."""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path

from orchestrator.subjects.versions import places
from orchestrator.subjects.versions.node_tools import read_note, replace_file
from orchestrator.text.node_records import RUN
from states.subjects.versions.room import DAY_SECONDS

MOST_GIVEN_WAY = 30
READINGS_DAYS = 90


def _rows(path: Path, width: int) -> list[tuple[int, ...]]:
    lines = (line.split() for line in read_note(path).splitlines())
    return [tuple(map(int, words)) for words in lines if len(words) == width and all(map(str.isdecimal, words))]


def _write_rows(path: Path, rows: list[tuple[int, ...]]) -> None:
    replace_file(path, "".join(" ".join(map(str, row)) + "\n" for row in rows))


def versions_that_gave_way() -> list[tuple[int, ...]]:
    """Return the last ones, each with the time of its deletion."""
    return _rows(places.GAVE_WAY_FILE, 2)


def note_gave_way(at: int, now: float) -> None:
    """Note a version that was deleted for room before it had expired."""
    _write_rows(places.GAVE_WAY_FILE, [*versions_that_gave_way(), (at, int(now))][-MOST_GIVEN_WAY:])


def note_reading(mount: str, newest: int, oldest: int) -> None:
    """Note how full the newest version is, and which one is the oldest. The last day has a reading for each version,
    and each earlier day has one."""
    rows = _rows(places.READINGS_FILE, 4)
    if any(row[0] == newest for row in rows):
        return
    room = os.statvfs(places.version_folder(mount, newest))
    used = (room.f_blocks - room.f_bfree) * room.f_frsize
    rows.append((newest, used, used + room.f_bavail * room.f_frsize, oldest))
    recent = sorted(row for row in rows if 0 <= newest - row[0] < READINGS_DAYS * DAY_SECONDS)
    thinned = {row[0] if newest - row[0] < DAY_SECONDS else row[0] // DAY_SECONDS: row for row in recent}
    _write_rows(places.READINGS_FILE, list(thinned.values()))


# The snapshot of a running backup, which takes room in the same pool as the versions. Runs on a node.


NOTES_DIR = Path(RUN, "backup-notes")
"""/RESOURCE: the notes of `snapshots/view.sh`. The file `pools` is there while it has a thin snapshot."""


def backup_snapshot_time(resource: str) -> int | None:
    """Return when it was taken; None if there is none."""
    try:
        return int((NOTES_DIR / resource / "pools").stat().st_mtime)
    except FileNotFoundError:
        return None


def end_backup(resource: str) -> None:
    """Have the backup's own guard stop it, and remove its snapshot. That takes some seconds."""
    with suppress(FileNotFoundError):  # it has ended
        (NOTES_DIR / resource / "give-way").touch()
