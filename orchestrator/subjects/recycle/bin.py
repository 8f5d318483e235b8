"""The recycle bin of one mount. Runs on a node, as root, and follows no link.

Samba moves a file there, so it keeps its owner and its rights, and its ctime is the time of the deletion. A dated
copy has that time in its name. A file that was taken out of its quota belongs to root, and has both in an attribute.
"""

from __future__ import annotations

import errno
import itertools
import os
import re
import stat
import time
from collections.abc import Container, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from typing import NamedTuple

from orchestrator.subjects.placing import audience
from orchestrator.subjects.placing.file_rights import (
    UNFINISHED_MODE,
    FileRights,
    read_rights,
    set_rights,
    unless_attribute_is_missing,
)
from orchestrator.subjects.placing.on_node import opened, rename_without_replacing
from orchestrator.subjects.recycle.former_folders import FormerFolders
from orchestrator.subjects.shares.section import BIN_NAMES, STATE_FOLDER
from orchestrator.subjects.shares.shares_gid import SHARES_GID
from orchestrator.subjects.versions.copy_back import READ, folder_at, status_of

FOLDER = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW
LATER_COPY = re.compile(r"Copy #\d+ of (.+)", re.DOTALL)
"""What Samba calls a file whose name the bin has already."""
DATED_COPY = re.compile(r"Copy #(\d{19}) of ")
"""Such a copy, with the nanosecond of its deletion as its number."""
SET_ASIDE = re.compile(r"Copy #\d{19}")
"""A folder for one file whose name is too long for any addition."""
FORMER_OWNER = "trusted.orchestrate.deleted"
"""The owner's number, and the time of the deletion."""
LONGEST_NAME = 255
LAST_BYTES = 16 << 20
"""So much of the bin, but at most a hundredth of the file system, never gives way. It would free nothing to speak of."""
LOW_SHARE, ENOUGH_SHARE = 0.15, 0.2
"""Of a file system that is free. The bin gives way long before the warning that it is nearly full."""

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
        if len(self.names) > 1 and SET_ASIDE.fullmatch(self.names[-2]):
            return (*self.names[:-2], self.names[-1])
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


def take_in(mount: str, names: Names, limited: Container[int]) -> int:
    """See to a path that a client has just deleted, and return the size of its last state. `limited`: the owners who
    have a quota."""
    with open_bin(mount) as top, ExitStack() as stack:
        folder = None if top is None else stack.enter_context(folder_at(top, names[:-1]))
        if folder is None:
            return 0
        copies = (f"Copy #{number} of {names[-1]}" for number in itertools.count(1))
        is_long, size = len(os.fsencode(f"Copy #999 of {names[-1]}")) > LONGEST_NAME, 0
        for name in itertools.chain([names[-1]], () if is_long else copies):
            if (found := status_of(folder, name)) is None or stat.S_ISDIR(found.st_mode):
                break
            size = found.st_size
            with suppress(FileNotFoundError):  # the other node may be at the same work
                if found.st_uid in limited:
                    _take_out_of_quota(folder, name, found)
                if is_long:
                    _set_aside(folder, name, found)
        return size


def _set_aside(folder: int, name: str, found: os.stat_result) -> None:
    """Samba deletes a file for good if the bin has its name, and "Copy #1 of NAME" is too long."""
    own = f"Copy #{found.st_ctime_ns:019}"
    with suppress(FileExistsError):
        os.mkdir(own, 0o700, dir_fd=folder)
    with opened(own, FOLDER, folder) as aside:
        rename_without_replacing(folder, name, aside, name)


def _take_out_of_quota(folder: int, name: str, found: os.stat_result) -> None:
    """A file with a further name is still in use."""
    if stat.S_ISREG(found.st_mode) and found.st_nlink == 1:
        with opened(name, READ, folder) as file:
            os.setxattr(file, FORMER_OWNER, f"{found.st_uid} {_deleted_at(name, found)}".encode())
            os.fchown(file, 0, -1)


def _deleted_at(name: str, found: os.stat_result) -> float:
    dated = DATED_COPY.match(name)
    return min(int(dated[1]) / 1e9, found.st_ctime) if dated else found.st_ctime


def _describe(folder: int, names: Names, found: os.stat_result) -> Deleted:
    if found.st_uid == 0:
        with unless_attribute_is_missing(), suppress(FileNotFoundError):
            path = f"/proc/self/fd/{folder}/{names[-1]}"
            owner, at = os.getxattr(path, FORMER_OWNER, follow_symlinks=False).split()
            return Deleted(float(at), names, found.st_size, int(owner))
    return Deleted(_deleted_at(names[-1], found), names, found.st_size, found.st_uid)


def files_in(top: int, names: Names, *, below: bool) -> Iterator[Deleted]:
    """Yield what was deleted in a folder, and with `below` in its subfolders."""
    pending = [names]
    while pending:
        files = []
        with folder_at(top, current := pending.pop()) as folder:
            for name in [] if folder is None else os.listdir(folder):  # noqa: PTH208 - an open folder
                if (one := status_of(folder, name)) is not None and not stat.S_ISDIR(one.st_mode):
                    files.append(_describe(folder or 0, (*current, name), one))
                elif one is not None and (below or SET_ASIDE.fullmatch(name)):
                    pending.append((*current, name))
        yield from files


def last_deleted(top: int, names: Sequence[str], since: float) -> list[Deleted]:
    """Return the last state of the file with that path, or of each file below it, if it was deleted after `since`."""
    path = tuple(names)
    same = [one for one in files_in(top, path[:-1], below=False) if path in (one.names, one.former_names)]
    newest = {one.former_names: one for one in sorted(same or files_in(top, path, below=True)) if one.at > since}
    return sorted(newest.values(), key=lambda one: one.names)


def put_back(
    mount: str, top: int, file: Deleted, target: Names, replaces_until: float, former: FormerFolders | None
) -> bool:
    """Move a file out of the bin, and return whether that was done. A file in its place is replaced only if it was
    written up to `replaces_until`, as one from a version of that time is. Without `former`, the rights of its former
    folders do not count."""
    with folder_at(top, file.names[:-1]) as source, opened(f"{mount}/.", FOLDER) as root, ExitStack() as stack:
        kept = status_of(source, file.names[-1])
        if source is None or kept is None:  # it has given way meanwhile
            return False
        folders = [root]
        for depth, name in enumerate(target[:-1], 1):
            if status_of(folders[-1], name) is None:
                was = file.former_names[: depth - len(target)]
                rights = former.rights_of(was, file.at, target[:depth]) if former and was else None
                _make_folder(folders[-1], name, file.owner, rights)
            folders.append(stack.enter_context(opened(name, FOLDER, folders[-1])))
        present = status_of(folders[-1], target[-1])
        if present is not None and not (stat.S_ISREG(present.st_mode) and present.st_mtime <= replaces_until):
            return False
        if stat.S_ISREG(kept.st_mode):
            _give_to_owner(returning := stack.enter_context(opened(file.names[-1], READ, source)), file.owner)
            if former and former.would_open(returning, file.former_names, file.at, folders[1:]):
                closed = audience.closed_rights(is_folder=False)
                set_rights(returning, audience.with_access_of(closed, read_rights(returning)))
                former.closed.append(target)
        if present is None:
            rename_without_replacing(source, file.names[-1], folders[-1], target[-1])
        else:
            os.rename(file.names[-1], target[-1], src_dir_fd=source, dst_dir_fd=folders[-1])
    _remove_empty_folders(top, file.names)
    os.utime(top)  # so that the keepers count again
    return True


def _give_to_owner(file: int, owner: int) -> None:
    """Samba heeds the stored ACL again once the file has its owner back."""
    if os.fstat(file).st_uid != owner:
        os.fchown(file, owner, -1)
    with unless_attribute_is_missing():
        os.removexattr(file, FORMER_OWNER)


def _make_folder(parent: int, name: str, owner: int, rights: FileRights | None) -> None:
    """Without `rights`, it inherits, as one that a client makes does."""
    os.mkdir(name, 0o770 if rights is None else UNFINISHED_MODE, dir_fd=parent)
    with opened(name, FOLDER, parent) as made:
        if rights is None:
            os.fchown(made, owner, -1)
            os.fchmod(made, stat.S_IMODE(os.fstat(parent).st_mode) & 0o6770)
        else:
            set_rights(made, rights)


def missing_bytes(mount: str, wanted_share: float) -> float:
    """Return how much has to be freed, so that this share of the file system is free."""
    room = os.statvfs(mount)
    return (wanted_share * room.f_blocks - room.f_bavail) * room.f_frsize


def tidy_bin(mount: str, deleted_before: float, limited: Container[int] = ()) -> int:
    """Remove what is older, and more while the file system is short of room. Take the files of the `limited` owners out
    of their quotas. Returns the size of what is left."""
    with open_bin(mount) as top:
        if top is None:
            return 0
        lacking = missing_bytes(mount, ENOUGH_SHARE) if missing_bytes(mount, LOW_SHARE) > 0 else 0
        room, now = os.statvfs(mount), time.time()
        files = sorted(files_in(top, (), below=True), key=lambda one: (one.at >= deleted_before, -_cost(one, now)))
        left, last = sum(one.size for one in files), min(LAST_BYTES, room.f_blocks * room.f_frsize / 100)
        for file in files:
            if file.at < deleted_before or (lacking > 0 and left > last):
                remove_from_bin(top, file.names)
                lacking, left = lacking - file.size, left - file.size
            elif file.owner in limited:
                with folder_at(top, file.names[:-1]) as folder, suppress(FileNotFoundError):
                    if (found := status_of(folder, file.names[-1])) is not None and found.st_uid in limited:
                        _take_out_of_quota(folder or 0, file.names[-1], found)
    return left


def _cost(file: Deleted, now: float) -> float:
    """A large file that was deleted long ago goes first, and a small, young one last."""
    return file.size * (max(now - file.at, 0) + 60)


def remove_from_bin(top: int, names: Names) -> None:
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
