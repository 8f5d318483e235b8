"""Tells when a trial has to be repeated on this machine. It starts no process, and at rest it reads almost nothing."""

from __future__ import annotations

import ctypes
import errno
import os
import re
import struct
from collections.abc import Iterator
from pathlib import Path

from attrs import Factory, define, frozen

# The bits of an event's mask, and its head, as the manual page of inotify has them.
MODIFIED, ATTRIBUTES, RENAMED, CREATED, DELETED, OVERFLOW, IS_FOLDER = 0x2, 0x4, 0xC0, 0x100, 0x200, 0x4000, 0x40000000
ONLY_FOLDER, ADD_TO_MASK = 0x01000000, 0x20000000
NAMES = RENAMED | CREATED | DELETED
ANYTHING = NAMES | MODIFIED | ATTRIBUTES
EVENT = struct.Struct("iIII")
KERNEL_FOLDERS = ("/proc/", "/sys/")
MAY_HANG = re.compile(
    r"^(?:/dev/drbd\S* (\S+)|\S+ (\S+) (?:nfs4?|cifs|smb3|ceph|fuse\S*|autofs|gfs2|ocfs2)) ", re.MULTILINE
)
"""Lines of /proc/mounts for file systems that can keep whoever enters them waiting, and with it the supervisor."""


@frozen
class Watched:
    """A set of folders that inotify watches. `patterns`: of folders below the root. `events`: those that count. `deep`:
    also the folders below them. `only_folders`: files do not count. `while_standing_by`: a service that runs changes
    them all the time."""

    patterns: tuple[str, ...]
    events: int
    deep: bool = False
    only_folders: bool = False
    while_standing_by: bool = False


WATCHED = (
    Watched(("etc", "run/systemd/system", "run/systemd/system.control", "usr/lib/systemd/system"), ANYTHING, deep=True),
    Watched(("usr/*bin", "usr/local/*bin", "bin", "sbin", "usr/lib/*/samba"), ANYTHING, deep=True),
    Watched(("usr/lib", "usr/lib/*", "usr/lib64", "usr/libexec", "usr/libexec/*", "lib/modules/*"), ANYTHING),
    Watched(("opt", "opt/*", "usr/local/lib", "usr/local/lib/*", "usr/local/lib/orchestrate/*", "lib/modules"), NAMES),
    Watched(("var/lib/samba", "var/cache/samba", "var/lib/nfs"), ANYTHING, deep=True, while_standing_by=True),
    Watched(("var/lib", "var/log", "run"), NAMES, only_folders=True, while_standing_by=True),
)
"""Whatever is installed, removed or configured shows in one of these."""


@define(eq=False)
class SystemChanges:
    """Counts changes of settings, units, programs and packages, which the kernel reports."""

    root: Path = Path("/")
    _libc: ctypes.CDLL = Factory(lambda: ctypes.CDLL(None, use_errno=True))
    _inotify: int = -1
    _rows: dict[int, set[Watched]] = Factory(dict)
    _count: int = 0

    def count(self, *, standing_by: bool) -> int:
        """A number that has grown if something has changed since the last call. Raises OSError if the kernel allows
        no more watches; changes may then be missed until a call succeeds, which counts as a change."""
        if self._inotify >= 0:
            events = [(watch, mask) for watch, mask in self._read_events() if self._counts(watch, mask, True)]
            self._count += any(self._counts(watch, mask, standing_by) for watch, mask in events)
            if not any(mask & (IS_FOLDER | OVERFLOW) for _, mask in events):
                return self._count
        else:
            self._inotify = self._checked(self._libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC))
            self._count += 1
        try:
            self._watch_all_folders()
        except OSError:
            self.close()
            raise
        return self._count

    def state_of(self, pattern: str) -> object:
        """Return the state of the paths that match a pattern. That is the content for files of /proc and /sys, which
        report no change, and the inode's attributes for any other path."""
        return [(path, _state_of_path(path)) for path in self._matching(pattern)]

    def may_have_firewall(self) -> bool:
        """True if the kernel has rules or may have some, which only a program can read."""
        legacy, module = self.root / "proc/net/ip_tables_names", self.root / "sys/module/nf_tables"
        return module.exists() or (legacy.exists() and bool(legacy.read_bytes()))

    def close(self) -> None:
        if self._inotify >= 0:
            os.close(self._inotify)
        self._inotify, self._rows = -1, {}

    def _matching(self, pattern: str) -> list[Path]:
        below = pattern.lstrip("/")
        hanging = () if pattern.startswith(KERNEL_FOLDERS) else _mounts_that_may_hang()
        if f"{self.root / below}/".startswith(hanging):
            return []
        found = sorted(self.root.glob(below)) if "*" in below else [self.root / below]
        return [path for path in found if not f"{path}/".startswith(hanging)]

    def _counts(self, watch: int, mask: int, standing_by: bool) -> bool:
        return bool(mask & OVERFLOW) or any(
            mask & row.events
            and (mask & IS_FOLDER or not row.only_folders)
            and (standing_by or not row.while_standing_by)
            for row in self._rows.get(watch, ())
        )

    def _read_events(self) -> Iterator[tuple[int, int]]:
        while True:
            try:
                data, at = os.read(self._inotify, 65536), 0
            except BlockingIOError:
                return
            while at < len(data):
                watch, mask, _, name_bytes = EVENT.unpack_from(data, at)
                at += EVENT.size + name_bytes
                yield watch, mask

    def _watch_all_folders(self) -> None:
        for row in WATCHED:
            for top in (path for pattern in row.patterns for path in self._matching(pattern)):
                for folder in _folders_below(top) if row.deep else (top,):
                    mask = row.events | ONLY_FOLDER | ADD_TO_MASK
                    watch = self._libc.inotify_add_watch(self._inotify, os.fsencode(folder), mask)
                    if watch >= 0 or ctypes.get_errno() in (errno.ENOSPC, errno.ENOMEM):  # else it is no folder
                        self._rows.setdefault(self._checked(watch), set()).add(row)

    @staticmethod
    def _checked(result: int) -> int:
        if result < 0:
            raise OSError(ctypes.get_errno(), f"inotify: {os.strerror(ctypes.get_errno())}")
        return result


def _mounts_that_may_hang() -> tuple[str, ...]:
    mounts = Path("/proc/self/mounts").read_text(errors="replace")
    return tuple(f"{replicated or remote}/" for replicated, remote in MAY_HANG.findall(mounts))


def _folders_below(top: Path) -> Iterator[Path]:
    """Yield a folder and the folders below it, except for mounts that may hang. No link is followed, because it may
    lead to a replicated disk."""
    hanging = _mounts_that_may_hang()
    for folder, below, _ in () if top.is_symlink() else os.walk(top):
        below[:] = [name for name in below if f"{folder}/{name}/" not in hanging]
        yield Path(folder)


def _state_of_path(path: Path) -> object:
    try:
        if path.parent.name == "net" and path.name.startswith("tcp"):
            return [line.split()[1] for line in path.read_text().splitlines() if " 0A " in line]  # who listens
        if str(path).startswith(KERNEL_FOLDERS):
            return path.read_bytes()
        found = path.stat()
    except OSError as error:
        return error.errno
    return found.st_ino, found.st_mode, found.st_uid, found.st_gid, found.st_rdev
