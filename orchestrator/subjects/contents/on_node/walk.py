"""Visits each file below a folder, however deep, and whatever its name is."""

from __future__ import annotations

import json
import math
import os
import resource
import stat
import time
from collections.abc import Collection, Iterator, Sequence
from itertools import islice
from typing import NamedTuple

PROGRESS_SECONDS, MOST_UNREAD, MOST_SORTED = 0.5, 1000, 20_000


class WalkError(Exception):
    """Its text is for the owner."""


class WalkedFolder(NamedTuple):
    """`names`: from the top of the file system. `descriptor` is open while the folder's entries are yielded."""

    names: tuple[str, ...]
    descriptor: int
    found: os.stat_result


def fold_case(name: str) -> str:
    """The name as Windows compares it: letter by letter, so that "ß" is not "SS"."""
    return name.upper() if name.isascii() else "".join(one.upper() if len(one.upper()) == 1 else one for one in name)


def open_folder(name: str, above: int | None = None) -> int:
    """Open a folder without following a link."""
    return os.open(name, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=above)


def open_path(top: str, names: Sequence[str]) -> tuple[int, tuple[str, ...]]:
    """Open a folder whose names may be typed in another case, and return it with its true names. Raises OSError."""
    descriptor, true_names = open_folder(os.path.realpath(top)), []
    for name in names:
        try:
            true_names.append(_true_name(descriptor, name))
            below = open_folder(true_names[-1], descriptor)
        finally:
            os.close(descriptor)
        descriptor = below
    return descriptor, tuple(true_names)


def _true_name(folder: int, name: str) -> str:
    if os.access(name, os.F_OK, dir_fd=folder, follow_symlinks=False):
        return name
    return min((one for one in os.listdir(folder) if fold_case(one) == fold_case(name)), default=name)


def _in_order_of_disk(entries: Iterator[os.DirEntry[str]]) -> Iterator[os.DirEntry[str]]:
    """A folder lists its names by their hashes. To read their inodes in that order would take a seek for each one."""
    while some := sorted(islice(entries, MOST_SORTED), key=os.DirEntry.inode):
        yield from some


class Walk:
    """A walk in the file system at `top`. It follows no link, and enters no other file system. Unless
    `is_silent`, it prints its progress. `hidden`: folders at the top that are left out.
    `unread`: the first paths that could not be read, each with why."""

    def __init__(self, top: str, hidden: Collection[str], *, is_silent: bool = False) -> None:
        """Reads no folder yet."""
        self.top, self._hidden = top, hidden
        self.unread: list[tuple[str, str]] = []
        self.seen = 0
        room = os.statvfs(top)
        self._total, self._device = room.f_files - room.f_ffree, os.stat(top).st_dev  # noqa: PTH116 - as the others
        self._next_progress = math.inf if is_silent else 0.0
        most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))  # a descriptor for each level

    def below(self, names: Sequence[str]) -> Iterator[tuple[WalkedFolder, str, os.stat_result]]:
        """Yield each entry with its folder, those of one folder in a row. Raises OSError if the first folder cannot be
        opened, and WalkError if the file system goes away."""
        descriptor, true_names = open_path(self.top, names)
        above: list[tuple[int, list[str]]] = []
        path = list(true_names)
        while True:
            folder, inner = WalkedFolder(tuple(path), descriptor, os.fstat(descriptor)), []
            for name, found in self._entries(folder):
                if stat.S_ISDIR(found.st_mode):
                    inner.append(name)
                yield folder, name, found
            above.append((descriptor, sorted(inner, reverse=True)))
            path.append("")
            if (following := self._next_folder(above, path)) is None:
                return self._require_mounted()
            descriptor = following

    def _next_folder(self, above: list[tuple[int, list[str]]], path: list[str]) -> int | None:
        while above:
            descriptor, waiting = above[-1]
            while waiting:
                path[-1] = waiting.pop()
                try:
                    return open_folder(path[-1], descriptor)
                except OSError as error:
                    self._note(path, error)
            os.close(above.pop()[0])
            path.pop()
        return None

    def _entries(self, folder: WalkedFolder) -> Iterator[tuple[str, os.stat_result]]:
        try:
            with os.scandir(folder.descriptor) as entries:
                for entry in _in_order_of_disk(entries):
                    self._count()
                    try:
                        found = entry.stat(follow_symlinks=False)
                    except OSError as error:
                        self._note((*folder.names, entry.name), error)
                        continue
                    is_other = found.st_dev != self._device and stat.S_ISDIR(found.st_mode)
                    if not is_other and (folder.names or entry.name not in self._hidden):
                        yield entry.name, found
        except BrokenPipeError:  # the command has ended
            raise
        except OSError as error:
            self._note(folder.names, error)

    def _note(self, names: Sequence[str], error: OSError) -> None:
        if not isinstance(error, FileNotFoundError) and len(self.unread) < MOST_UNREAD:  # clients go on deleting
            self.unread.append(("/".join(names), error.strerror or str(error)))

    def _count(self) -> None:
        self.seen += 1
        if not self.seen % 64 and time.monotonic() >= self._next_progress:
            self._next_progress = time.monotonic() + PROGRESS_SECONDS
            self._require_mounted()
            print(json.dumps({"seen": self.seen, "total": max(self._total, self.seen)}), flush=True)

    def _require_mounted(self) -> None:
        """The guard deletes a version that is in the way, also while it is read."""
        if not os.path.ismount(os.path.realpath(self.top)):
            raise WalkError(f"{self.top} was unmounted meanwhile")
