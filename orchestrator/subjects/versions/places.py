"""Where a node has its versions, and the records of its guard."""

from __future__ import annotations

import os
from datetime import UTC, datetime
from pathlib import Path

from orchestrator.config.on_node_paths import NODE_FOLDER
from orchestrator.text.node_parts import PLACES
from orchestrator.text.node_records import RUN, STATE

UNIT = PLACES["VERSIONS_UNIT"]
SETTINGS_FILE = NODE_FOLDER / "versions.json"
PROGRAM = f"{PLACES['PROGRAM_FOLDER']}/orchestrate"
MOUNTS_DIR = Path("/run/orchestrate-versions")
"""/NAME/@GMT-TIME. smbd enters it as the client's user, so it is not in the folder of our records."""
WHOLE = ".whole"
"""A folder in MOUNTS_DIR for root alone. /NAME/@GMT-TIME: a version with its hidden paths. Each version is there from the
start, because a path can be hidden while a restore reads it."""

NOTES_DIR = Path(RUN, "versions")
REPORT_FILE = NOTES_DIR / "report"  # UPTIME JSON
CHANGED_FILE = NOTES_DIR / "changed"  # empty; until the guard has seen what a command has done
TAKING_FILE = NOTES_DIR / "taking"  # empty; touched when a snapshot is taken that is no version yet
LVM_SETTINGS_FILE = NOTES_DIR / "lvm-settings"  # the value of --config
LVM_LOCK_FILE = NOTES_DIR / "lvm-lock"  # locked and not empty while LVM is at work for us
CHANGING_LOCK_FILE = NOTES_DIR / "changing"  # locked while versions are mounted or removed
STOP_WANTED_FILE = NOTES_DIR / "stop-wanted"  # the other node's name; until writes are stopped here, too
RESTORING_FILE = NOTES_DIR / "restoring"  # the version that a restore has read last; locked while it reads
REQUEST_FILE = NOTES_DIR / "request"  # the last one that was too long for a command line
TRIMMED_FILE = NOTES_DIR / "trimmed"  # the bytes that the volume took of its pool beyond its files, after the last trim
COVERS_LOCK_FILE = NOTES_DIR / "covering"  # locked while paths are hidden or shown
COVERED_FILE = NOTES_DIR / "covered"  # the text of HIDDEN_FILE that the mounted versions follow
ROOM_FILE = MOUNTS_DIR / ".room"  # the KiB that clients can write before a stop; while there can be one
QUOTAS_FILE = MOUNTS_DIR / ".quotas"  # lines for free_room.sh: DEVICE share|user UID LIMIT-KIB FREE-KIB, DEVICE bin KIB

STOPPED_FILE = Path(STATE, "writes-stopped.conf")  # "# NODE", then lines for each share; until `versions resume`
LOST_FILE = Path(STATE, "versions-lost")  # when a protected version was last deleted
CUT_FILE = Path(STATE, "writes-cut")  # JSON: the files that were open for writing at that stop, with their writers
GAVE_WAY_FILE = Path(STATE, "versions-gave-way")  # lines VERSION DELETED-AT
READINGS_FILE = Path(STATE, "versions-room")  # lines VERSION USED-BYTES ALL-BYTES OLDEST-VERSION
HIDDEN_FILE = Path(STATE, "versions-hidden")  # JSON: the paths that were hidden, or shown again
LAST_FILE = Path(STATE, "last", "version")  # the time of the newest version

STAMP = "%Y.%m.%d-%H.%M.%S"
INFIX, UNFINISHED = "_version_", "_new"
LAYOUT_TAG = "orchestrate-pool"
"""Begins the tag of LVM that the disks of a pool have while that pool is made again."""


def on_node_program(subject: str) -> tuple[str, ...]:
    """Return the words that start the `on_node.py` of a subject."""
    return PROGRAM, "--module", f"orchestrator.subjects.{subject}.on_node"


def stamp_of(at: int) -> str:
    """A version's time in UTC, as Samba's shadow_copy2 reads it."""
    return datetime.fromtimestamp(at, UTC).strftime(STAMP)


def time_of(stamp: str) -> int | None:
    """Return the time of a stamp that `stamp_of` has made; None for any other text."""
    try:
        at = int(datetime.strptime(stamp, STAMP).replace(tzinfo=UTC).timestamp())
    except ValueError:
        return None
    return at if stamp_of(at) == stamp else None


def snapshot_name(volume: str, at: int) -> str:
    """Return the name of a version's snapshot. `volume`: with or without its group."""
    return f"{volume}{INFIX}{stamp_of(at)}"


def version_folder(name: str, at: int) -> Path:
    """Return the folder on which a version is mounted. `name`: of a service or a file system."""
    return MOUNTS_DIR / name / f"@GMT-{stamp_of(at)}"


def version_of_folder(path: str) -> tuple[str, int] | None:
    """Return the name and the time for which `version_folder` gives this path; None for any other path."""
    name, _, stamp = path.removeprefix(f"{MOUNTS_DIR}/").partition("/@GMT-")
    return None if "/" in name or (at := time_of(stamp)) is None else (name, at)


def whole_folder(name: str, at: int) -> Path:
    """Return the folder on which a version is mounted once more if paths are hidden."""
    return MOUNTS_DIR / WHOLE / version_folder(name, at).relative_to(MOUNTS_DIR)


def whole_version(name: str, at: int) -> Path:
    """Return a folder in which root reads all of a version, with its hidden paths."""
    whole = whole_folder(name, at)
    return whole if os.path.ismount(whole) else version_folder(name, at)


def mapper_name(volume: str) -> str:
    """Return the device mapper's name for "GROUP/VOLUME". LVM doubles the dashes of both parts."""
    return volume.replace("-", "--").replace("/", "-")
