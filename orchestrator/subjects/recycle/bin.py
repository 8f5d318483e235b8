"""The recycle bin of one mount. Runs on a node, as root, and follows no link.

Samba moves a file there, so it keeps its owner and its rights, and its ctime is the time of the deletion. Only
a dated copy has that time in its name.
"""

from __future__ import annotations

import errno
import itertools
import os
import re
import stat
import time
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from types import MappingProxyType
from typing import NamedTuple

from orchestrator.subjects.placing.on_node import opened, rename_without_replacing
from orchestrator.subjects.quotas.on_node.kernel import Quota
from orchestrator.subjects.shares.section import BIN_NAMES, SHARES_GID, STATE_FOLDER
from orchestrator.subjects.versions.copy_back import folder_at, status_of

FOLDER = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW
LATER_COPY = re.compile(r"Copy #\d+ of (.+)", re.DOTALL)
"""What Samba calls a file whose name the bin has already."""
DATED_COPY = re.compile(r"Copy #(\d{19}) of ")
"""Such a copy, with the nanosecond of its deletion as its number."""
LONGEST_NAME = 255
LOW_SHARE, ENOUGH_SHARE = 0.15, 0.2
"""Of a file system or a quota that is free. The bin gives way long before the warning that it is nearly full."""

Names = tuple[str, ...]


class Deleted(NamedTuple):
    """`names`: from the top of the bin. `at`: when it was deleted."""

    at: float
    names: Names
    size: int
    owner: int

    @property
    def former_names(self) -> Names:
        """Its place in the mount."""
        later = LATER_COPY.fullmatch(self.names[-1])
        return (*self.names[:-1], later[1] if later else self.names[-1])


@contextmanager
def open_bin(mount: str) -> Iterator[int | None]:
    """Yields None if the mount has no bin."""
    with opened(f"{mount}/.", FOLDER) as top, folder_at(top, BIN_NAMES) as folder:
        yield folder


def make_bin(mount: str) -> None:
    """Without this folder, Samba would delete for good. All clients are in its group."""
    with opened(f"{mount}/.", FOLDER) as top:
        with suppress(FileExistsError):
            os.mkdir(STATE_FOLDER, 0o755, dir_fd=top)
        with opened(STATE_FOLDER, FOLDER, top) as state:
            with suppress(FileExistsError):
                os.mkdir(BIN_NAMES[1], dir_fd=state)
            with opened(BIN_NAMES[1], FOLDER, state) as folder:
                found = os.fstat(folder)
                if (found.st_gid, stat.S_IMODE(found.st_mode)) != (SHARES_GID, 0o2770):
                    os.fchown(folder, 0, SHARES_GID)
                    os.fchmod(folder, 0o2770)


def date_copies(mount: str, names: Names) -> None:
    """Give the numbered copies of a path dated names. At each deletion, Samba tries the numbers from 1 on, so a program
    that makes and deletes one file all day would become ever slower."""
    with open_bin(mount) as top, ExitStack() as stack:
        folder = None if top is None else stack.enter_context(folder_at(top, names[:-1]))
        if folder is None or len(os.fsencode(f"Copy #{time.time_ns()} of {names[-1]}")) > LONGEST_NAME:
            return
        for number in itertools.count(1):
            if (copy := status_of(folder, name := f"Copy #{number} of {names[-1]}")) is None:
                return
            if not stat.S_ISDIR(copy.st_mode):
                with suppress(FileNotFoundError, FileExistsError):  # the other node may be at the same work
                    dated = f"Copy #{copy.st_ctime_ns + number:019} of {names[-1]}"  # a coarse clock repeats its times
                    rename_without_replacing(folder, name, folder, dated)


def _deleted_at(name: str, found: os.stat_result) -> float:
    dated = DATED_COPY.match(name)
    return min(int(dated[1]) / 1e9, found.st_ctime) if dated else found.st_ctime


def _files_in(top: int, names: Names, *, below: bool) -> Iterator[Deleted]:
    pending = [names]
    while pending:
        with folder_at(top, current := pending.pop()) as folder:
            listed = [] if folder is None else os.listdir(folder)  # noqa: PTH208 - an open folder
            found = {name: status_of(folder, name) for name in listed}
        for name, one in found.items():
            if one is not None and not stat.S_ISDIR(one.st_mode):
                yield Deleted(_deleted_at(name, one), (*current, name), one.st_size, one.st_uid)
            elif one is not None and below:
                pending.append((*current, name))


def last_deleted(top: int, names: Sequence[str], since: float) -> list[Deleted]:
    """Return the last state of the file with that path, or of each file below it, if it was deleted after `since`."""
    path = tuple(names)
    same = [one for one in _files_in(top, path[:-1], below=False) if path in (one.names, one.former_names)]
    newest = {one.former_names: one for one in sorted(same or _files_in(top, path, below=True)) if one.at > since}
    return sorted(newest.values(), key=lambda one: one.names)


def put_back(mount: str, top: int, file: Deleted, target: Names, replaces_until: float) -> bool:
    """Move a file out of the bin, and return whether that was done. A file in its place is replaced only if it was
    written up to `replaces_until`, as one from a version of that time is."""
    with folder_at(top, file.names[:-1]) as source, opened(f"{mount}/.", FOLDER) as root, ExitStack() as stack:
        kept = status_of(source, file.names[-1])
        if source is None or kept is None:  # it has given way meanwhile
            return False
        folder = root
        for name in target[:-1]:
            _make_folder_like_parent(folder, name, kept.st_uid)
            folder = stack.enter_context(opened(name, FOLDER, folder))
        present = status_of(folder, target[-1])
        if present is None:
            rename_without_replacing(source, file.names[-1], folder, target[-1])
        elif stat.S_ISREG(present.st_mode) and present.st_mtime <= replaces_until:
            os.rename(file.names[-1], target[-1], src_dir_fd=source, dst_dir_fd=folder)
        else:
            return False
    _remove_empty_folders(top, file.names)
    return True


def _make_folder_like_parent(parent: int, name: str, owner: int) -> None:
    """The bin keeps no folder's rights. The new one inherits, as one that a client makes does."""
    if status_of(parent, name) is None:
        os.mkdir(name, 0o770, dir_fd=parent)
        with opened(name, FOLDER, parent) as made:
            os.fchown(made, owner, -1)
            os.fchmod(made, stat.S_IMODE(os.fstat(parent).st_mode) & 0o6770)


def missing_bytes(mount: str, wanted_share: float) -> float:
    """Return how much has to be freed, so that this share of the file system is free."""
    room = os.statvfs(mount)
    return (wanted_share * room.f_blocks - room.f_bavail) * room.f_frsize


def missing_in_quotas(quotas: Mapping[int, Quota]) -> dict[int, float]:
    """Return how much has to be freed for each owner whose quota is short of room. A file in the bin still counts."""
    short = {uid: one for uid, one in quotas.items() if one.used > (1 - LOW_SHARE) * one.limit}
    return {uid: one.used - (1 - ENOUGH_SHARE) * one.limit for uid, one in short.items()}


def empty_bin(
    mount: str, deleted_before: float, missing_by_owner: Mapping[int, float] = MappingProxyType({})
) -> set[int]:
    """Remove what is older, and then the oldest files while the file system, or their owner, is short of room. Returns
    the owners who still are, and have nothing left in the bin."""
    with open_bin(mount) as top:
        if top is None:
            return set(missing_by_owner)
        lacking = missing_bytes(mount, ENOUGH_SHARE) if missing_bytes(mount, LOW_SHARE) > 0 else 0
        owner_lacks = defaultdict(float, missing_by_owner)
        for file in sorted(_files_in(top, (), below=True)):
            if file.at < deleted_before or lacking > 0 or owner_lacks[file.owner] > 0:
                _remove(top, file.names)
                lacking -= file.size
                owner_lacks[file.owner] -= file.size
    return {owner for owner, lacks in owner_lacks.items() if lacks > 0}


def _remove(top: int, names: Names) -> None:
    """The other node may be at the same work."""
    with folder_at(top, names[:-1]) as folder, suppress(FileNotFoundError):
        if folder is not None:
            os.unlink(names[-1], dir_fd=folder)
    _remove_empty_folders(top, names)


def _remove_empty_folders(top: int, names: Names) -> None:
    for depth in range(len(names) - 1, 0, -1):
        with folder_at(top, names[: depth - 1]) as folder:
            try:
                if folder is not None:
                    os.rmdir(names[depth - 1], dir_fd=folder)
            except OSError as error:
                if error.errno not in (errno.ENOTEMPTY, errno.ENOENT):
                    raise
                return
