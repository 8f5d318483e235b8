"""Asks the kernel's device mapper without starting a process, and without waiting for a disk. Runs on a node."""

from __future__ import annotations

import errno
import fcntl
import os
import struct
from pathlib import Path

from attrs import frozen

# struct dm_ioctl and struct dm_target_spec of linux/dm-ioctl.h
HEADER, TARGET = struct.Struct("=3I3Ii3IQ128s129s7x"), struct.Struct("=QQiI16s")
TABLE_STATUS = 0xC000FD0C | HEADER.size << 16
SUSPENDED, WANTS_TABLE, NO_FLUSH = 1 << 1, 1 << 4, 1 << 11
BUFFER_BYTES = 16384
MAPPER = Path("/dev/mapper")


@frozen
class MappedDevice:
    """A device of the device mapper, with its first target. `words`: the status of that target, or its line of the
    table."""

    name: str
    is_suspended: bool
    open_count: int
    sectors: int
    kind: str
    words: str


def ask_device(name: str = "", *, number: int = 0, table: bool = False) -> MappedDevice | None:
    """Return a device's status or table, by its name or by its device number. None if there is no such device. Raises
    OSError."""
    flags = NO_FLUSH | (WANTS_TABLE if table else 0)
    request = HEADER.pack(4, 0, 0, BUFFER_BYTES, HEADER.size, 0, 0, flags, 0, 0, number, name.encode(), b"")
    buffer = bytearray(request.ljust(BUFFER_BYTES, b"\0"))
    try:
        with (MAPPER / "control").open("rb", buffering=0) as control:
            fcntl.ioctl(control, TABLE_STATUS, buffer)
    except OSError as error:
        if error.errno in (errno.ENXIO, errno.ENOENT):
            return None
        raise
    *_, start, targets, opened, flags, _, _, _, found, _ = HEADER.unpack_from(buffer)
    _, sectors, _, _, kind = TARGET.unpack_from(buffer, start) if targets else (0, 0, 0, 0, b"")
    words = buffer[start + TARGET.size :] if targets else b""
    return MappedDevice(_text(found), bool(flags & SUSPENDED), opened, sectors, _text(kind), _text(bytes(words)))


def _text(data: bytes) -> str:
    return data.partition(b"\0")[0].decode(errors="replace")


def pool_of(thin: MappedDevice) -> MappedDevice | None:
    """The status of the pool of a thin device. `thin` has its table."""
    major, minor = thin.words.split()[0].split(":")
    return ask_device(number=os.makedev(int(major), int(minor)))


def device_names(prefix: str) -> list[str]:
    """Return the names of the mapped devices that begin with `prefix`. They come from the kernel, because udev may not
    know them yet."""
    names = []
    for path in Path("/sys/block").glob("dm-*/dm/name"):
        try:
            names.append(path.read_text().strip())
        except OSError as error:
            if error.errno not in (errno.ENOENT, errno.ENODEV, errno.EINVAL):  # it is being removed
                raise
    return [name for name in names if name.startswith(prefix)]
