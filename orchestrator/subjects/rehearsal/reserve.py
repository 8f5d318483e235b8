"""Room on the system's disk that is kept for a take-over: for its lease, its journal, and the start of the units."""

from __future__ import annotations

import os
from pathlib import Path

from orchestrator.text.node_records import RECORD_PATHS

FOLDER = Path(RECORD_PATHS["RESERVE_DIR"])
FILES, FILE_BYTES = 64, 256 * 1024
"""Many files, because a disk can also run out of inodes."""


def _has_room(folder: Path, reserves: int) -> bool:
    disk = os.statvfs(folder)
    has_inodes = not disk.f_files or disk.f_favail >= reserves * FILES  # btrfs counts none
    return has_inodes and disk.f_bavail * disk.f_frsize >= reserves * FILES * FILE_BYTES


def keep_reserve(folder: Path = FOLDER) -> None:
    """Make it if it is missing, unless that would fill the disk. Raises OSError."""
    if (folder / str(FILES)).exists() or not _has_room(folder.parent, 4):
        return
    folder.mkdir(exist_ok=True)
    for number in range(1, FILES + 1):
        with (folder / str(number)).open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, FILE_BYTES)


def release_reserve_if_full(folder: Path = FOLDER) -> None:
    """Only when a node is lost: whatever has filled the disk will take this room, too. Raises OSError."""
    if folder.exists() and not _has_room(folder, 1):
        for file in folder.iterdir():
            file.unlink()
