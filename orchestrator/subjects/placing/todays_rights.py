"""Chooses the rights of what a restore brings back. Runs on a node, as root, and needs only Python 3.7.

A file that still exists keeps its rights. One that has gone gets its old ones. If the old ones would let somebody in who
has been shut out since, only administrators get in.
"""

from __future__ import annotations

import ctypes
import os
import stat
import struct
from collections.abc import Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from typing import NamedTuple

from orchestrator.subjects.placing import audience
from orchestrator.subjects.placing.file_rights import FileRights, is_unfinished, read_rights
from orchestrator.subjects.placing.on_node import fold_case, opened

OPEN = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK
LIBC = ctypes.CDLL(None)
AT_EMPTY_PATH, MOST_HANDLE_BYTES = 0x1000, 128
WHY_CLOSED = "its old rights would admit people who have been shut out since"


class ChosenRights(NamedTuple):
    """`is_closed`: they admit only administrators, although the old ones admitted others."""

    rights: FileRights
    is_closed: bool = False


@contextmanager
def opened_along(top: int, names: Sequence[str]) -> Iterator[list[int]]:
    """Open the folders on a path below `top`, and the file or folder at its end. The list ends before the first name that
    is missing, or is a link or a special file."""
    with ExitStack() as stack:
        found: list[int] = []
        for name in names:
            above = found[-1] if found else top
            try:
                mode = os.lstat(name, dir_fd=above).st_mode
                if not (stat.S_ISDIR(mode) or (stat.S_ISREG(mode) and len(found) == len(names) - 1)):
                    break
                found.append(stack.enter_context(opened(name, OPEN, above)))
            except FileNotFoundError:
                break
        yield found


def is_same_file(old: int, today: int) -> bool:
    """Whether a file of a snapshot is this one. The number of an inode is given out again, but its handle is not. A
    file system that has no handles knows of no two files that they are the same."""
    handles = []
    for file in (old, today):
        handle = ctypes.create_string_buffer(struct.pack("I", MOST_HANDLE_BYTES), 8 + MOST_HANDLE_BYTES)
        if LIBC.name_to_handle_at(file, b"", handle, ctypes.byref(ctypes.c_int()), AT_EMPTY_PATH):
            return False
        handles.append(handle.raw)
    return handles[0] == handles[1]


def _folded(names: Sequence[str]) -> tuple[str, ...]:
    return tuple(map(fold_case, names))


def _is_folder(file: int) -> bool:
    return stat.S_ISDIR(os.fstat(file).st_mode)


class TodaysRights:
    """`old_top`, `top`: the open tops of the old files and of the mount. `withdrawn`: the paths to which a right has
    been withdrawn since the old files were kept. `copied`: the path that is restored under another name, if any."""

    def __init__(
        self, old_top: int, top: int, withdrawn: Collection[Sequence[str]] = (), copied: Sequence[str] = ()
    ) -> None:
        """Reads nothing yet."""
        self._old_top, self._top, self._copied = old_top, top, tuple(copied)
        self._withdrawn = set(map(_folded, withdrawn))

    def choose(self, old: int, names: Sequence[str]) -> ChosenRights:
        """Return the rights for the open, old file or folder that had this path. Raises OSError."""
        rights = read_rights(old)
        with opened_along(self._old_top, names[:-1]) as old_folders, opened_along(self._top, names) as along:
            exists = bool(names) and len(along) == len(names) and _is_folder(along[-1]) == _is_folder(old)
            exists = exists and not is_unfinished(along[-1])
            if exists and (is_same_file(old, along[-1]) or _is_narrower(along[-1], old)):
                return ChosenRights(audience.with_access_of(read_rights(along[-1]), rights))
            folders = list(zip(old_folders, filter(_is_folder, along)))  # noqa: B905 - some may be missing today
            is_wider = exists and not audience.gives_no_more(old, along[-1])
            if is_wider or self._is_withdrawn(names, folders) or _has_lost_its_folder(old, folders):
                closed = audience.closed_rights(is_folder=_is_folder(old))
                return ChosenRights(audience.with_access_of(closed, rights), is_closed=True)
        return ChosenRights(rights)

    def _is_withdrawn(self, names: Sequence[str], folders: Sequence[tuple[int, int]]) -> bool:
        """A folder above that is closed today protects the path. So does a missing one, which comes back closed."""
        for depth in (one for one in range(1, len(names) + 1) if _folded(names[:one]) in self._withdrawn):
            if depth <= len(folders):
                if audience.gives_no_more(*folders[depth - 1]):
                    return True
            elif depth == len(names) or tuple(names) == self._copied:
                return True
        return False


def _is_narrower(today: int, old: int) -> bool:
    return audience.gives_no_more(today, old) and not audience.gives_no_more(old, today)


def _has_lost_its_folder(old: int, folders: Sequence[tuple[int, int]]) -> bool:
    """Whether a closed folder has protected the file, and a more open one has taken that folder's name."""
    checks = [audience.posix_audience(old, audience.rights_to_read(old)[-1])]
    checks += [audience.posix_audience(today, audience.ENTER) for _, today in folders]
    replaced = (was for was, today in folders if not is_same_file(was, today))
    return not audience.is_no_wider(checks, (audience.posix_audience(one, audience.ENTER) for one in replaced))
