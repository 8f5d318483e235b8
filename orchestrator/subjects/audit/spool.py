"""Reads the file in memory to which the flusher appends Samba's reports, or each smbd while no flusher runs.
Runs on a node.

Samba's own log is used, and not syslog: journald drops bursts, and would fill the system's journal with each look into
a folder. An smbd never waits for this reader.
"""

from __future__ import annotations

import ctypes
import errno
import os
import select
import time
from pathlib import Path

from attrs import Factory, define

LIBC = ctypes.CDLL(None, use_errno=True)
IN_MODIFY, IN_CREATE = 0x2, 0x100
PUNCH_HOLE_AND_KEEP_SIZE = 0x3
READ_BYTES = 4 << 20
ROTATED_SECONDS = 300
"""Samba renames the file at `max log size`. Each smbd notices that within a minute, and writes to the old one until then."""


def _checked(result: int) -> int:
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


@define
class _OpenSpool:
    descriptor: int
    offset: int = 0
    named_at: float = Factory(time.monotonic)

    def take_lines(self) -> list[str]:
        """What has been read becomes a hole. That frees its memory, and tells the next guard where to go on."""
        try:
            start = os.lseek(self.descriptor, self.offset, os.SEEK_DATA)
        except OSError as error:
            if error.errno != errno.ENXIO:
                raise
            return []
        data = os.pread(self.descriptor, READ_BYTES, start)
        data = data[: data.rfind(b"\n") + 1]
        if data:
            self.offset = start + len(data)
            span = ctypes.c_int64(0), ctypes.c_int64(self.offset)
            _checked(LIBC.fallocate64(self.descriptor, PUNCH_HOLE_AND_KEEP_SIZE, *span))
        return os.fsdecode(data.lstrip(b"\0")).split("\n")[:-1]


class Spool:
    """Gives each line once. Raises OSError."""

    def __init__(self, path: Path) -> None:
        self._paths = path.with_name(f"{path.name}.old"), path
        self._files: dict[int, _OpenSpool] = {}
        self._changes = _checked(LIBC.inotify_init1(os.O_CLOEXEC))
        _checked(LIBC.inotify_add_watch(self._changes, os.fsencode(path.parent), IN_MODIFY | IN_CREATE))

    def wait(self, seconds: float) -> None:
        """Return when something has been written, or after so long."""
        if select.select([self._changes], [], [], seconds)[0]:
            os.read(self._changes, 1 << 16)

    def take_lines(self) -> list[str]:
        """Return the new lines, those of older files first."""
        for path in self._paths:
            try:
                descriptor = os.open(path, os.O_RDWR)
            except FileNotFoundError:
                continue
            file = self._files.setdefault(os.fstat(descriptor).st_ino, _OpenSpool(descriptor))
            file.named_at = time.monotonic()
            if file.descriptor != descriptor:
                os.close(descriptor)
        lines = [line for file in self._files.values() for line in file.take_lines()]
        for inode in [key for key, file in self._files.items() if time.monotonic() - file.named_at > ROTATED_SECONDS]:
            os.close(self._files.pop(inode).descriptor)
        return lines

    def close(self) -> None:
        """Close all files."""
        for descriptor in (self._changes, *(file.descriptor for file in self._files.values())):
            os.close(descriptor)
