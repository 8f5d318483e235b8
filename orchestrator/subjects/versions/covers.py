"""Hides paths in a mounted version. Runs on a node, as root.

A version cannot be changed, so a *cover* is mounted on each hidden path: an empty folder that lets no user in, or a
socket. Not even root can open a socket, so an administrator's Explorer cannot restore an empty file in its place.
Clients have chosen the names in a version, so no link is followed, and no name is passed to a program.
"""

from __future__ import annotations

import bisect
import ctypes
import difflib
import fcntl
import os
import stat
import unicodedata
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from orchestrator.subjects.placing.on_node import fold_case, opened
from orchestrator.subjects.shares.section import HIDDEN_FOLDERS
from orchestrator.subjects.versions import places
from orchestrator.subjects.versions.copy_back import Names, folder_at, status_of

# Finds what a person may have meant by a path that no version has. Runs on a node.


MOST_SIMILAR = 5
MOST_COMPARED = 5000
"""difflib needs several seconds for 100,000 names."""


def folded(name: str) -> str:
    """Return the form that all spellings of a name have in common."""
    return fold_case(unicodedata.normalize("NFC", name))


def _names_in(top: int, names: Sequence[str]) -> list[str]:
    with folder_at(top, names) as folder:
        return [] if folder is None else os.listdir(folder)  # noqa: PTH208 - pathlib takes no descriptor


def spelling_of(top: int, names: Sequence[str]) -> list[str]:
    """Return the names of a missing path as they are spelled below `top`; none if it exists, or has no spelling.

    Windows ignores letter case and writes backslashes, and a Mac may write an umlaut as two characters."""
    with folder_at(top, names[:-1]) as folder:
        if not names or status_of(folder, names[-1]) is not None:
            return []
    spelled: list[str] = []
    for name in (part for typed in names for part in typed.split("\\") if part):
        alike = [one for one in _names_in(top, spelled) if folded(one) == folded(name)]
        if not alike or (not spelled and min(alike) in HIDDEN_FOLDERS):
            return []
        spelled.append(name if name in alike else min(alike))
    return spelled


def other_spelling(top: int, names: Sequence[str]) -> str:
    """Return `spelling_of` as a path, from its first wrong name on."""
    spelled = spelling_of(top, names)
    right = next((index for index, (one, typed) in enumerate(zip(spelled, names, strict=False)) if one != typed), 0)
    return "/".join(spelled[right:])


def similar_paths(tops: Sequence[int], names: Sequence[str]) -> list[str]:
    """Return paths that end with a name like the first of `names` that is missing below all `tops`. A user cannot look
    up the name of a deleted folder, and often remembers only a part of it."""
    for depth, name in enumerate(names):
        there = {one for top in tops for one in _names_in(top, names[:depth]) if depth or one not in HIDDEN_FOLDERS}
        if name not in there:
            typed, by_folded = folded(name), {folded(one): one for one in sorted(there)}
            alike = [one for one in by_folded if typed in one] or _close_matches(typed, sorted(by_folded))
            return ["/".join((*names[:depth], by_folded[one])) for one in alike[:MOST_SIMILAR]]
    return []


def _close_matches(typed: str, names: Sequence[str]) -> list[str]:
    """Return the names that resemble `typed`. `names` have to be sorted. In a large folder, only the neighbours in the
    alphabet are compared."""
    first = max(0, min(bisect.bisect(names, typed) - MOST_COMPARED // 2, len(names) - MOST_COMPARED))
    return difflib.get_close_matches(typed, names[first : first + MOST_COMPARED])


LIBC = ctypes.CDLL(None, use_errno=True)
MS_BIND, MS_MOVE, MS_PRIVATE = 1 << 12, 1 << 13, 1 << 18
MNT_DETACH_AND_NOFOLLOW = 0x2 | 0x8
FOLDER = os.O_RDONLY | os.O_DIRECTORY


@contextmanager
def changing() -> Iterator[None]:
    """Hold the lock for the covers and their list. It is not that of the versions, which a deletion holds for minutes."""
    with places.COVERS_LOCK_FILE.open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def is_within(names: Sequence[str], hidden: Sequence[str]) -> bool:
    """Whether a path is the hidden one, or lies below it. Letter case does not count, as for SMB clients."""
    return list(map(folded, names[: len(hidden)])) == list(map(folded, hidden))


def covered_paths(version: Path, mounted: Collection[str]) -> list[Names]:
    """Return the paths of a version that have a cover, a folder before what is in it. `mounted`: all mount points."""
    prefix = f"{version}/"
    return sorted(tuple(one.removeprefix(prefix).split("/")) for one in mounted if one.startswith(prefix))


def cover(version: Path, hidden: Collection[Names]) -> None:
    """Cover each spelling of these paths that the version has. Raises OSError."""
    with opened(str(version), FOLDER) as top:
        for names in sorted(hidden, key=len, reverse=True):  # so that a file stays hidden if its folder is shown again
            _cover_below(top, names)


def _cover_below(folder: int, names: Names) -> None:
    wanted = folded(names[0])
    for name in (one for one in os.listdir(folder) if folded(one) == wanted):
        with opened(name, os.O_PATH | os.O_NOFOLLOW, folder) as found:
            status = os.fstat(found)
            if status.st_dev != os.fstat(folder).st_dev or stat.S_ISLNK(status.st_mode):
                continue
            if len(names) == 1:
                _mount(_cover_for(status), f"/proc/self/fd/{found}", MS_BIND)
            elif stat.S_ISDIR(status.st_mode):
                with opened(".", FOLDER, found) as inner:
                    _cover_below(inner, names[1:])


def _cover_for(status: os.stat_result) -> Path:
    folder, socket = _own_folder() / ".folder", _own_folder() / ".socket"
    folder.mkdir(0, exist_ok=True)
    if not socket.exists():
        os.mknod(socket, stat.S_IFSOCK)
    return folder if stat.S_ISDIR(status.st_mode) else socket


def uncover(version: Path, names: Names) -> None:
    """Take one cover away, unless it lies below another one. Raises OSError."""
    with opened(str(version), FOLDER) as top, folder_at(top, names[:-1]) as folder:
        if status_of(folder, names[-1]) is not None:
            _unmount(f"/proc/self/fd/{folder}/{names[-1]}")


def keep_whole(version: Path, whole: Path) -> None:
    """Mount a version once more, where only root gets to it, and where it gets no covers. Raises OSError."""
    _own_folder()
    whole.mkdir(parents=True, exist_ok=True)
    if not whole.is_mount():
        _mount(version, whole, MS_BIND)
    _mount("none", whole, MS_PRIVATE)


@contextmanager
def prepared_aside(version: Path) -> Iterator[Path]:
    """Yield a folder that no client reaches. What is mounted there then moves to `version`, with all its covers at
    once. Raises OSError."""
    aside = _own_folder() / ".aside"
    aside.mkdir(exist_ok=True)
    if aside.is_mount():  # a killed guard has left it
        _unmount(aside)
    _mount("aside", aside, 0, "tmpfs")
    try:
        _mount("none", aside, MS_PRIVATE)  # Linux moves no mount out of a shared one
        (place := aside / "version").mkdir()
        yield place
        _mount(place, version, MS_MOVE)
    finally:
        _unmount(aside)


def _own_folder() -> Path:
    folder = places.MOUNTS_DIR / places.WHOLE
    folder.mkdir(0o700, exist_ok=True)
    return folder


def _mount(source: Path | str, target: Path | str, flags: int, kind: str = "") -> None:
    if LIBC.mount(os.fsencode(source), os.fsencode(target), kind.encode(), ctypes.c_ulong(flags), None):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), "mount")


def _unmount(target: Path | str) -> None:
    if LIBC.umount2(os.fsencode(target), MNT_DETACH_AND_NOFOLLOW):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), "umount")
