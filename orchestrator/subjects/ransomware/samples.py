"""Reads pieces of files, and finds the file that has replaced a deleted one. Runs on a node, as root."""

from __future__ import annotations

import errno
import os
import stat
from collections import defaultdict
from collections.abc import Callable, Iterator
from pathlib import Path

from attrs import Factory, define, frozen

from orchestrator.subjects.placing.on_node import opened
from orchestrator.subjects.versions.copy_back import READ, folder_at, status_of
from states.subjects.ransomware.damage import (
    LIKELY,
    PIECE_BYTES,
    TRAILER_BYTES,
    FileSample,
    has_size_of,
    piece_offsets,
    weigh_damage,
)

GONE = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.ENAMETOOLONG, errno.ESTALE, errno.EWOULDBLOCK, errno.EIO)
"""Clients go on working, an NFS client may hold a delegation, and a version may just be giving way."""


@frozen
class Damage:
    """The file `path` is unreadable, and is called `now_at`. `weight`: 0 if it only may be damaged."""

    path: str
    now_at: str
    weight: float


def read_sample(top: Path, path: str) -> FileSample | None:
    """Return the sample of a regular file below `top`, or None. No link is followed, and nothing stays open, so that
    the file system can be unmounted."""
    *folders, name = path.split("/")
    try:
        with opened(str(top), os.O_RDONLY | os.O_DIRECTORY) as start, folder_at(start, folders) as folder:
            found = status_of(folder, name)
            if found is None or not stat.S_ISREG(found.st_mode):
                return None
            with opened(name, READ | os.O_NOATIME, folder) as file:
                os.posix_fadvise(file, 0, 0, os.POSIX_FADV_RANDOM)
                pieces = {offset: os.pread(file, PIECE_BYTES, offset) for offset in piece_offsets(found.st_size)}
                return FileSample(os.pread(file, PIECE_BYTES, 0), found.st_size, pieces)
    except OSError as error:
        if error.errno not in GONE:
            raise
        return None


def _stem_of(path: str) -> str:
    folder, _, name = path.rpartition("/")
    return f"{folder}/{name[:1]}{name[1:].partition('.')[0]}"


@define
class NewFiles:
    """Files that may have replaced others in their folders. `read`: returns the present sample of a path."""

    read: Callable[[str], FileSample | None]
    _by_stem: dict[str, set[str]] = Factory(lambda: defaultdict(set))
    _unread: dict[str, set[str]] = Factory(lambda: defaultdict(set))  # by folder
    _noise: dict[tuple[str, int], dict[str, FileSample]] = Factory(lambda: defaultdict(dict))  # by folder and size

    def add(self, path: str) -> None:
        """Note a file. It is read only if another one of its folder has gone."""
        self._by_stem[_stem_of(path)].add(path)
        self._unread[path.rpartition("/")[0]].add(path)

    def has_any_beside(self, path: str) -> bool:
        """Whether the folder of this path has a new file."""
        return path.rpartition("/")[0] in self._unread

    def damage_of(self, path: str, before: FileSample) -> Damage | None:
        """Return the damage if an unreadable file has replaced the one that has gone. It is known by its name, or else
        by its size."""
        others = self._by_stem.get(_stem_of(path), set()) - {path}
        for new_path in sorted(others, key=lambda one: (not one.startswith(f"{path}."), one))[:8]:
            if (after := self.read(new_path)) and (weight := weigh_damage(path, before, new_path, after)):
                return Damage(path, new_path, weight)
            if after and (after.head, after.size) == (before.head, before.size):
                return None  # it was renamed
            if after and new_path.startswith(f"{path}.") and not after.is_blank:
                return None  # it was packed or converted
        if not before.is_ordered:
            return None
        fitting = (one for one in self._noise_near(path, before.size) if has_size_of(before, one[1]))
        found = min(fitting, key=lambda one: one[1].size, default=None)
        if found is None:
            return None
        del self._noise[path.rpartition("/")[0], found[1].size // TRAILER_BYTES][found[0]]
        return Damage(path, found[0], LIKELY)

    def _noise_near(self, path: str, size: int) -> Iterator[tuple[str, FileSample]]:
        folder = path.rpartition("/")[0]
        while self._unread.get(folder):
            new_path = self._unread[folder].pop()
            if (after := self.read(new_path)) and after.is_noise:
                self._noise[folder, after.size // TRAILER_BYTES][new_path] = after
        for group in (size // TRAILER_BYTES, size // TRAILER_BYTES + 1):
            yield from self._noise.get((folder, group), {}).items()
