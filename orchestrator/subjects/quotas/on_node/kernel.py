"""The users' quotas of one mounted file system, through quotactl(2)."""

from __future__ import annotations

import ctypes
import errno
import os
import struct
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

LIBC = ctypes.CDLL(None, use_errno=True)
SYNC, GET, SET = 0x800001, 0x800007, 0x800008
HAS_LIMITS, HAS_USE = 1, 2
DQBLK = struct.Struct("=QQQ40xI4x")
"""The hard and the soft limit in KiB, the use in bytes, and which of them are meant."""
ENFORCING_OPTIONS = {"usrquota", "quota=on"}


class Quota(NamedTuple):
    """In bytes. A limit of 0 is none."""

    used: int
    limit: int


class KernelQuotas(NamedTuple):
    """`kind`: of the file system. Each method raises OSError."""

    device: str
    kind: str
    options: frozenset[str]

    @classmethod
    def of_mount(cls, mount: str) -> KernelQuotas:
        """Raises OSError if nothing is mounted there."""
        wanted = os.path.realpath(mount)
        for line in reversed(os.fsdecode(Path("/proc/mounts").read_bytes()).splitlines()):
            device, place, kind, options = line.split(" ")[:4]
            if place == wanted:
                return cls(device, kind, frozenset(options.split(",")))
        raise OSError(f"nothing is mounted on {mount}")

    @classmethod
    def of_folder(cls, folder: str) -> KernelQuotas:
        """Those of the mount that has this folder."""
        path = Path(folder).resolve()
        return cls.of_mount(str(next(one for one in (path, *path.parents) if os.path.ismount(one))))

    @property
    def are_enforced(self) -> bool:
        """ext4 also takes the mount option while it lacks the feature `quota`."""
        if self.options.isdisjoint(ENFORCING_OPTIONS):
            return False
        try:
            self.read(0)
        except OSError as error:
            if error.errno != errno.ESRCH:
                raise
            return False
        return True

    def read(self, uid: int) -> Quota:
        """Return the use and the limit of one user."""
        answer = ctypes.create_string_buffer(DQBLK.size)
        try:
            self._call(GET, uid, answer)
        except FileNotFoundError:  # XFS, for a user without files and limit
            return Quota(0, 0)
        hard_kib, _, used, _ = DQBLK.unpack(answer.raw)
        return Quota(used, hard_kib * 1024)

    def set_limit(self, uid: int, limit: int) -> None:
        """The soft limit is the same, because Samba shows that one as the size of the disk."""
        self._call(SET, uid, DQBLK.pack(limit // 1024, limit // 1024, 0, HAS_LIMITS))

    def set_use(self, uid: int, used: int) -> None:
        """Only GFS2 has to be told what was stored before it began to count."""
        self._call(SET, uid, DQBLK.pack(0, 0, used, HAS_USE))

    def add_what_root_wrote(self, grown_bytes: Mapping[int, int]) -> None:
        """GFS2 does not count the blocks that a process with CAP_SYS_RESOURCE takes (gfs2_quota_lock_check in
        fs/gfs2/quota.h), but subtracts them when they are freed."""
        if self.kind == "gfs2" and self.are_enforced:
            self.publish()
            for uid, size in grown_bytes.items():
                self.set_use(uid, (self.read(uid).used + size) % (1 << 64))  # it may have fallen below 0 meanwhile

    def publish(self) -> None:
        """A node of a GFS2 keeps small changes to itself for a while. This adds them to the sums of all nodes."""
        if self.kind == "gfs2":
            self._call(SYNC, 0, None)

    def _call(self, command: int, uid: int, data: object) -> None:
        if LIBC.quotactl(ctypes.c_uint(command << 8), os.fsencode(self.device), ctypes.c_uint(uid), data):
            raise OSError(ctypes.get_errno(), f"quotactl: {os.strerror(ctypes.get_errno())}", self.device)
