"""Lets a node take over although its system disk is full or has become read-only."""

from __future__ import annotations

import errno
import os
import subprocess
import tempfile
from pathlib import Path

import anyio

from orchestrator.text.node_records import RECORD_PATHS, STATE
from orchestrator.text.read_shell_scripts import read_scripts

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


# Lets a node take over although its system disk has become read-only, as ext4 does after an error.
#
# The records that it writes from then on end with its next boot. That is safe: DRBD's metadata says which copy is
# newer, and a node that has forgotten that it served alone waits for its peer. `once` in lease.sh refuses to discard
# data there.


FOLDERS = (STATE, "/var/lib/samba", "/var/cache/samba", "/var/log/samba", "/var/lib/nfs", "/var/tmp", "/tmp")  # noqa: S108 - mount points
"""Ours, those of Samba and NFS, and those that systemd needs for a unit with PrivateTmp."""


def _is_read_only(folder: str) -> bool:
    """After an error, ext4 may refuse writes although its mount's flags allow them, so only a write tells."""
    try:
        with tempfile.TemporaryFile(dir=folder):
            return False
    except OSError as error:
        return error.errno == errno.EROFS


async def cover_read_only_folders() -> None:
    """Does nothing while our records can be written. Raises OSError."""
    if _is_read_only(STATE):
        argv = ("sh", "-c", read_scripts("supervisor/read_only_disk.sh"), "sh", *FOLDERS)
        done = await anyio.run_process(argv, stdin=subprocess.DEVNULL, check=False)
        if done.returncode:
            raise OSError(done.stderr.decode(errors="replace").strip())
