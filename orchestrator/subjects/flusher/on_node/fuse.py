"""A FUSE file system with one file that can only be written to. The layouts are those of <linux/fuse.h>, protocol 7.31."""

from __future__ import annotations

import ctypes
import errno
import itertools
import os
import stat
import struct
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Protocol

LIBC = ctypes.CDLL(None, use_errno=True)
MS_NOSUID_NODEV_NOEXEC, MNT_FORCE_AND_DETACH = 0xE, 0x3
LOOKUP, FORGET, GETATTR, OPEN, WRITE, STATFS, RELEASE, FLUSH, INIT = 1, 2, 3, 14, 16, 17, 18, 25, 26
OPENDIR, READDIR, RELEASEDIR, INTERRUPT, BATCH_FORGET = 27, 28, 29, 36, 42
ROOT, FOPEN_DIRECT_IO, BIG_WRITES, PARALLEL_DIROPS = 1, 1, 1 << 5, 1 << 18
LONGEST_WRITE_BYTES, ROOT_VALID_SECONDS = 1 << 16, 1 << 30
REQUEST_HEAD, WRITE_HEAD, ANSWER_HEAD = struct.Struct("IIQQIIII"), struct.Struct("QQIIQII"), struct.Struct("IiQ")
FIXED_ANSWERS = {STATFS: bytes(80), RELEASE: b"", OPENDIR: bytes(16), READDIR: b"", RELEASEDIR: b""}

Release = Callable[[], None]
"""Lets the process go on that has made a request. Any thread may call it."""


class Listener(Protocol):
    """Hears what processes do. A method must not wait."""

    def looked_up(self, pid: int, name: str, release: Release) -> None:
        """A process asks for a name that does not exist."""

    def opened(self, pid: int, handle: int) -> None:
        """A process has opened the file."""

    def written(self, pid: int, data: bytes, release: Release) -> None:
        """A process writes to the file."""

    def closed(self, pid: int, handle: int, release: Release) -> None:
        """A process closes a descriptor of the file, or ends."""


class LogFileSystem:
    """Mounts itself at the folder of `file`, for root alone. Raises OSError."""

    def __init__(self, file: Path, listener: Listener) -> None:
        self._name, self._listener, self._numbers = file.name, listener, itertools.count(ROOT + 1)
        self._buffer = memoryview(bytearray(2 * LONGEST_WRITE_BYTES))
        file.parent.mkdir(0o700, parents=True, exist_ok=True)
        self.device = os.open("/dev/fuse", os.O_RDWR | os.O_NONBLOCK)
        # smbd opens the file as root, but writes to it as the client's user
        options = f"fd={self.device},rootmode=40700,user_id=0,group_id=0,allow_other,default_permissions"
        if LIBC.mount(b"orchestrate", bytes(file.parent), b"fuse", MS_NOSUID_NODEV_NOEXEC, options.encode()):
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), str(file.parent))

    def serve_next(self) -> None:
        """Answer the request that `device` has, or hand it to the listener."""
        try:
            request = bytes(self._buffer[: os.readv(self.device, [self._buffer])])
        except BlockingIOError:  # a killed process has taken its request back
            return
        _, opcode, unique, node, _, _, pid, _ = REQUEST_HEAD.unpack_from(request)
        body, answer = request[REQUEST_HEAD.size :], partial(self._answer, unique)
        if opcode == WRITE:
            data = body[WRITE_HEAD.size :]
            self._listener.written(pid, data, partial(answer, struct.pack("II", len(data), 0)))
        elif opcode == LOOKUP and (name := os.fsdecode(body[:-1])) != self._name:
            self._listener.looked_up(pid, name, partial(answer, error=errno.ENOENT))
        elif opcode == LOOKUP:  # the kernel lets only one append to an inode wait at a time, so each open gets its own
            answer(struct.pack("4Q2I", next(self._numbers), 0, 0, 0, 0, 0) + _attributes(is_root=False))
        elif opcode == GETATTR:
            answer(struct.pack("Q2I", ROOT_VALID_SECONDS * (node == ROOT), 0, 0) + _attributes(is_root=node == ROOT))
        elif opcode == OPEN:
            self._listener.opened(pid, handle := next(self._numbers))
            answer(struct.pack("Q2I", handle, FOPEN_DIRECT_IO, 0))
        elif opcode == FLUSH:
            self._listener.closed(pid, struct.unpack_from("Q", body)[0], answer)
        elif opcode == INIT:
            answer(struct.pack("4I2HI40x", 7, 31, 0, BIG_WRITES | PARALLEL_DIROPS, 0, 0, LONGEST_WRITE_BYTES))
        elif opcode in FIXED_ANSWERS:
            answer(FIXED_ANSWERS[opcode])
        elif opcode not in (FORGET, BATCH_FORGET, INTERRUPT):  # these get no answer
            answer(error=errno.ENOSYS)

    def _answer(self, unique: int, body: bytes = b"", error: int = 0) -> None:
        with suppress(FileNotFoundError):  # the kernel has given the request up
            os.write(self.device, ANSWER_HEAD.pack(ANSWER_HEAD.size + len(body), -error, unique) + body)


def _attributes(*, is_root: bool) -> bytes:
    """The file is always empty and keeps its number, so Samba never rotates it."""
    inode, mode = (1, stat.S_IFDIR | 0o700) if is_root else (2, stat.S_IFREG | 0o200)
    return struct.pack("Q52x2I20x", inode, mode, 1)


def unmount(folder: Path) -> None:
    """End such a file system, if there is one. All requests that wait fail. Raises OSError."""
    if LIBC.umount2(bytes(folder), MNT_FORCE_AND_DETACH) and ctypes.get_errno() not in (errno.EINVAL, errno.ENOENT):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), str(folder))
