"""The snapshot of a running backup, which takes room in the same pool as the versions. Runs on a node."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from orchestrator.text.node_records import RUN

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
