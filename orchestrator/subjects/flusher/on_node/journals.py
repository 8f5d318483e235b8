"""Puts what has been changed on a file system on its disks. Each function raises OSError, and may wait for long."""

from __future__ import annotations

import ctypes
import fcntl
import os
import stat
import struct
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from orchestrator.subjects.flusher.on_node.fuse import LIBC

FS_IOC_SETFLAGS, FS_JOURNAL_DATA_FL = 0x40006602 | struct.calcsize("l") << 16, 0x4000
AT_FDCWD, AT_SYMLINK_NOFOLLOW, STATX_BTIME, STATX_BYTES, BTIME_AT = -100, 0x100, 0x800, 256, 80
GFS2_FOLDER = Path("/sys/fs/gfs2")


@contextmanager
def _opened(path: str | Path, flags: int, folder: int | None = None) -> Iterator[int]:
    descriptor = os.open(path, flags, 0o600, dir_fd=folder)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def flush_file_system(mount: str) -> None:
    """Works everywhere and needs no room, but also waits for all unwritten contents."""
    with _opened(mount, os.O_RDONLY | os.O_DIRECTORY) as top:
        if LIBC.syncfs(top):
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), mount)


def flush_inode(mount: str, path: str) -> None:
    """A client may have replaced a part of the path meanwhile, so only a file or a folder of this mount is opened."""
    with _opened(path, os.O_PATH | os.O_NOFOLLOW) as place:
        found = os.fstat(place)
        if found.st_dev != Path(mount).stat().st_dev or stat.S_IFMT(found.st_mode) not in (stat.S_IFREG, stat.S_IFDIR):
            raise FileNotFoundError(path)
        with _opened(f"/proc/self/fd/{place}", os.O_RDONLY | os.O_NONBLOCK) as file:
            os.fsync(file)


def born_at(path: str) -> float:
    """Return when a file was made, or 0 if that is not known, as on GFS2."""
    found = ctypes.create_string_buffer(STATX_BYTES)
    failed = LIBC.statx(AT_FDCWD, os.fsencode(path), AT_SYMLINK_NOFOLLOW, STATX_BTIME, found)
    if failed or not struct.unpack_from("I", found)[0] & STATX_BTIME:
        return 0.0
    seconds, nanoseconds = struct.unpack_from("qI", found, BTIME_AT)
    return float(seconds + nanoseconds / 1e9)


class Journal:
    """This node's journal of one file system. Before its last block, each commit flushes the disks of both nodes.

    A flush of the block device would not do. DRBD confirms an empty flush before the other node has made it.
    """

    def __init__(self, mount: str, handle: str) -> None:
        self._handle = Path(mount, handle)

    def flush(self) -> None:
        """Write the journal. The empty file for that is made again if it was lost."""
        self._handle.parent.mkdir(0o755, exist_ok=True)
        with (
            _opened(self._handle.parent, os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW) as folder,
            _opened(self._handle.name, os.O_RDONLY | os.O_CREAT | os.O_NOFOLLOW | os.O_NONBLOCK, folder) as file,
        ):
            self._commit(file)

    def _commit(self, file: int) -> None:
        os.utime(file, ns=(0, time.time_ns()))
        os.fsync(file)


class Gfs2Journal(Journal):
    """All changes of the node pass through it in order.

    fsync writes that journal twice, and the inode in between. GFS2 writes it just once before it gives a file the flag
    for journaled data (do_gfs2_set_flags in fs/gfs2/file.c), which takes less than half the time. No manual promises
    that, so each flush checks that the journal's head has moved.
    """

    def __init__(self, mount: str, handle: str) -> None:
        super().__init__(mount, handle)
        self._status: dict[int, Path | None] = {}
        self._flag_flushes = True

    def _commit(self, file: int) -> None:
        device = os.fstat(file).st_dev
        if self._flag_flushes and (head := self._head(device)):
            os.utime(file)  # the journal is written only for a file that it has a change of
            for flags in (0, FS_JOURNAL_DATA_FL):
                fcntl.ioctl(file, FS_IOC_SETFLAGS, struct.pack("l", flags))
            self._flag_flushes = self._head(device) != head
            if self._flag_flushes:
                return
        super()._commit(file)

    def _head(self, device: int) -> str:
        """Empty before Linux 5.13."""
        number = f"{os.major(device)}:{os.minor(device)}\n"
        status = self._status.get(device)
        if status is None or not status.exists():
            folders = (one.parent for one in GFS2_FOLDER.glob("*/status"))
            found = next((one for one in folders if (one / "id").read_text() == number), None)
            status = self._status[device] = found and found / "status"
        lines = status.read_text().splitlines() if status else []
        return next((line for line in lines if line.startswith("sd_log_flush_head:")), "")
