"""The list of backups, as people read it."""

from __future__ import annotations

from datetime import datetime

from orchestrator.text.columns import align_columns
from states.model.size_format import format_size
from states.subjects.backup.restore import StoredBackup


def table_of_backups(stored: list[StoredBackup]) -> str:
    """Return a table with a line for each backup. `--backup` takes the first column, and `status` shows the last
    one."""
    rows = [
        (
            one.time,
            str(one.files),
            format_size(sum(one.bytes.values()) / 1024),
            local_time(datetime.fromisoformat(one.time).timestamp()),
        )
        for one in stored
    ]
    return align_columns([("TIME (UTC)", "FILES", "SIZE", "LOCAL TIME"), *rows])


def local_time(at: float) -> str:
    """Return a minute in this machine's time zone."""
    return f"{datetime.fromtimestamp(at).astimezone():%Y-%m-%d %H:%M}"
