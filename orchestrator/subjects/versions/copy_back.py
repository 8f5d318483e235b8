"""Gives files the contents, streams and times that they had in a version. Runs on a node, as root.

Clients may change any name at any moment. So each folder is opened from the one above it, and never through a link.
A changed file is written under another name, which then replaces it, unless somebody has saved it meanwhile. A file
with several names, and one whose copy would not fit, gets only the blocks that differ. Those were written after the
version, so they take no new room. A file gets its time last, so one that was cut short is found again by the next run.
"""

from __future__ import annotations

import errno
import hashlib
import os
import stat
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, nullcontext
from typing import Protocol

from attrs import Factory, define

from orchestrator.subjects.placing.audience import with_access_of
from orchestrator.subjects.placing.file_rights import (
    UNFINISHED_MODE,
    FileRights,
    is_unfinished,
    read_rights,
    set_rights,
)
from orchestrator.subjects.placing.on_node import opened
from orchestrator.subjects.placing.todays_rights import WHY_CLOSED, TodaysRights
from orchestrator.subjects.shares.section import HIDDEN_FOLDERS
from orchestrator.subjects.versions.side_by_side import SideBySide

PIECE_BYTES, BLOCK_BYTES = 1 << 20, 64 << 10
MOST_LISTED = 1000
THREADS, SMALL_FILE_BYTES = 32, 128 << 10
"""Only small files are written side by side, so that little is under way when the pool's room ends."""
SPARE_BYTES = 16 << 20
"""So much has to stay free beside a copy."""
CLOCKS_DIFFER_SECONDS = 60
"""A ctime that is further ahead is from a wrong clock."""
SAVED_MEANWHILE = "somebody has saved it since the restore began"
_COUNTING = threading.Lock()
FATAL_ERRORS = (errno.ENOSPC, errno.EIO, errno.EROFS, errno.EPIPE)
"""They would hit every further file, too. EPIPE comes from the report of progress, if the command has ended."""
READ = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK
NEW, CHANGED, DELETED, KEPT, FAILED = "new", "changed", "deleted", "kept", "failed"
HIDDEN, CLOSED = "hidden", "closed"

Names = tuple[str, ...]


class RoomWatch(Protocol):
    """Watches the room in the pool. It is called before each write, and after room is freed, from any thread."""

    def before_writing(self, count: int) -> None:
        """Raises an error if the pool has no room for so many bytes."""

    def has_plenty(self, count: int) -> bool:
        """Whether so many bytes can be copied, and no version has to give way for that."""

    def after_freeing(self, count: int) -> None:
        """Note that so many bytes have become free in the file system, and can be given back to the pool."""


@define
class Changes:
    """The changes of a restore. `counts`: by what is done to a name. `listed`: the first names of each kind.
    `written_bytes`: of file data. `new_inodes`: less those that become free. `free_inodes`: of the file system
    before the restore; None if it has no such limit. `grown_bytes`: the blocks that the files of each owner have got."""

    counts: Counter[str] = Factory(Counter)
    listed: list[tuple[str, str, str]] = Factory(list)  # what is done, path, why it failed
    written_bytes: int = 0
    seen: int = 0
    new_inodes: int = 0
    free_inodes: int | None = None
    grown_bytes: Counter[int] = Factory(Counter)

    def add(self, kind: str, names: Names, why: str = "", *, is_further_name: bool = False) -> None:
        """Count a change to one name, and list it if it is among the first MOST_LISTED of its kind."""
        with _COUNTING:
            self.new_inodes += 0 if is_further_name else (kind == NEW) - (kind == DELETED)
            self.counts[kind] += 1
            if self.counts[kind] <= MOST_LISTED:
                self.listed.append((kind, "/".join(names), why))


@contextmanager
def folder_at(top: int, names: Sequence[str]) -> Iterator[int | None]:
    """Open the folder `names` below `top`, without following a link. Yields None if there is no such folder."""
    with ExitStack() as stack:
        folder: int | None = top
        for name in names:
            found = status_of(folder, name)
            is_folder = found is not None and stat.S_ISDIR(found.st_mode)
            folder = stack.enter_context(opened(name, READ | os.O_DIRECTORY, folder)) if is_folder else None
        yield folder


def status_of(folder: int | None, name: str) -> os.stat_result | None:
    """Return the status of a name in an open folder, without following a link; None if the name or its folder is
    missing."""
    try:
        return None if folder is None else os.stat(name, dir_fd=folder, follow_symlinks=False)
    except FileNotFoundError:
        return None


def _give_rights(file: int, wanted: FileRights) -> None:
    if wanted != read_rights(file):
        set_rights(file, wanted)


def _differing_runs(old: int, now: int | None) -> Iterator[tuple[int, bytes]]:
    """Yield the offset and the data of each run of blocks in which `old` differs from `now`. Beyond its end `now`
    counts as zeros, so holes stay holes."""
    for offset in range(0, os.fstat(old).st_size, PIECE_BYTES):
        wanted = os.pread(old, PIECE_BYTES, offset)
        found = (b"" if now is None else os.pread(now, len(wanted), offset)).ljust(len(wanted), b"\0")
        start = None
        for at in range(0, len(wanted) + BLOCK_BYTES, BLOCK_BYTES) if wanted != found else ():
            differs = wanted[at : at + BLOCK_BYTES] != found[at : at + BLOCK_BYTES]
            if differs and start is None:
                start = at
            elif not differs and start is not None:
                yield offset + start, wanted[start:at]
                start = None


def _is_untouched(old: os.stat_result, now: os.stat_result) -> bool:
    """Whether a file is unchanged since the version, by its inode, size and times. A program can set the mtime back,
    but not the ctime."""
    return all(getattr(old, key) == getattr(now, key) for key in ("st_ino", "st_ctime_ns", "st_mtime_ns", "st_size"))


@define
class CopyBack:
    """Restores files from a version into the mounted file system. `old_top`, `top`: the open top folders of the version
    and of the mount. `deletes`: also delete what the version lacks. `room`: None to change nothing, and only count the
    changes. `only_adds`: overwrite nothing, because no version would keep it. `holder_of`: returns who has a
    path open, or "". `began_at`: a file that has changed later is left alone, because no version has that change.
    `withdrawn`: see TodaysRights. `with_old_rights`: owners and ACLs come back, too. `is_hidden`: whether a path of the
    version has to stay out.
    """

    old_top: int
    top: int
    deletes: bool
    room: RoomWatch | None
    on_progress: Callable[[Changes], None]
    only_adds: bool = False
    holder_of: Callable[[str], str] = lambda _: ""
    changes: Changes = Factory(Changes)
    began_at: float = Factory(time.time)
    withdrawn: Sequence[Names] = ()
    with_old_rights: bool = False
    is_hidden: Callable[[Names], bool] = lambda _: False
    _source: Names = ()
    _target: Names = ()
    _todays: TodaysRights = Factory(lambda self: TodaysRights(self.old_top, self.top, self.withdrawn), takes_self=True)
    _first_names: dict[int, Names] = Factory(dict)  # of files with several names, by their inode in the version
    _unlinked: set[int] = Factory(set)  # inodes that have lost one of several names
    _threads: SideBySide = Factory(lambda self: SideBySide(THREADS if self.room else 0), takes_self=True)
    _one_at_a_time: threading.Lock = Factory(threading.Lock)

    def run(self, source: Names, target: Names) -> Changes:
        """Restore `source` from the version to `target`, and return the changes. Both paths are relative to the mount.
        Raises OSError, and what `room` raises."""
        self.changes.free_inodes = self._free_inodes()
        if source == target:
            self._make_missing_folders(source[:-1])
        else:
            self._source, self._target = source, target
            self._todays = TodaysRights(self.old_top, self.top, self.withdrawn, copied=source)
        with folder_at(self.old_top, source[:-1]) as old_folder, folder_at(self.top, target[:-1]) as folder:
            old_name, name = (names[-1] if names else "." for names in (source, target))
            old = status_of(old_folder, old_name)
            if old_folder is None or old is None:
                raise FileNotFoundError(errno.ENOENT, "the version has no such file or folder", "/".join(source))
            now = status_of(folder, name)
            if source != target and now is not None and stat.S_ISDIR(now.st_mode) and not stat.S_ISDIR(old.st_mode):
                raise IsADirectoryError(
                    errno.EISDIR, "this is a folder, and --to needs the file's new name", "/".join(target)
                )
            if folder is None and (self.room is not None or source != target):
                raise FileNotFoundError(errno.ENOENT, "there is no such folder", "/".join(target[:-1]))
            self._drop_newer(old_folder, old_name, folder, name, target)  # first, because the room may be needed
            self._restore(old_folder, old_name, folder, name, target)
        if self.room is not None:
            self.changes.listed.sort(key=lambda change: change[1].split("/"))
        return self.changes

    def restore_each(self, paths: Sequence[Names]) -> None:
        """Restore each of these paths to its own place. Raises as `run`."""
        for folder in dict.fromkeys(names[:-1] for names in paths):
            with self._noting_failure(folder):
                self._make_missing_folders(folder)

        def restore(path: str) -> None:
            names = tuple(path.split("/"))
            with folder_at(self.old_top, names[:-1]) as old_folder, folder_at(self.top, names[:-1]) as folder:
                if old_folder is not None and (folder is not None or self.room is None):
                    self._restore(old_folder, names[-1], folder, names[-1], names)

        self._threads.for_each(map("/".join, paths), restore)

    def remove_each(self, paths: Iterable[Names]) -> None:
        """Delete each of these files. Raises as `run`."""

        def remove(path: str) -> None:
            names = tuple(path.split("/"))
            with folder_at(self.top, names[:-1]) as folder:
                if folder is not None:
                    self._delete(folder, names[-1], names)

        self._threads.for_each(map("/".join, paths), remove)

    def _make_missing_folders(self, names: Names) -> None:
        for depth, name in enumerate(names, 1):
            with folder_at(self.old_top, names[:depth]) as old, folder_at(self.top, names[: depth - 1]) as above:
                now = status_of(above, name)
                is_folder = now is not None and stat.S_ISDIR(now.st_mode)
                if old is None or (now is not None and is_folder and now.st_mode & 0o1777 != UNFINISHED_MODE):
                    continue
                if now is not None and not is_folder:
                    raise NotADirectoryError(
                        errno.ENOTDIR, "this is no folder now. Rename it, or use --to", "/".join(names[:depth])
                    )
                self.changes.add(NEW, names[:depth])
                rights = self._rights_for(old, names[:depth])
                if self.room is not None and above is not None:
                    if now is None:
                        os.mkdir(name, UNFINISHED_MODE, dir_fd=above)
                    with opened(name, READ | os.O_DIRECTORY, above) as new:
                        _give_rights(new, rights)

    @contextmanager
    def _noting_failure(self, names: Names) -> Iterator[None]:
        with _COUNTING:
            self.changes.seen += 1
            self.on_progress(self.changes)
        try:
            yield
        except OSError as error:
            if error.errno in FATAL_ERRORS:
                raise
            self.changes.add(FAILED, names, error.strerror or str(error))

    def _before_overwriting(self, names: Names = ()) -> None:
        """`names`: of a file. Its holder's next write would mix both contents."""
        if names and (holder := self.holder_of("/".join(names))):
            raise OSError(errno.EBUSY, f"{holder} has it open")
        if self.only_adds:
            raise FileExistsError(errno.EEXIST, "it has changed since the files were compared")

    def _path_in_version(self, names: Names) -> Names:
        return (*self._source, *names[len(self._target) :])

    def _rights_for(self, old: int, names: Names) -> FileRights:
        if self.with_old_rights:
            return read_rights(old)
        chosen = self._todays.choose(old, self._path_in_version(names))
        if chosen.is_closed:
            self.changes.add(CLOSED, names, WHY_CLOSED)
        return chosen.rights

    def _names_in(self, folder: int) -> list[str]:
        """List a folder, without the server's own folders. Those hold the users and passwords, which must never go back
        in time."""
        is_top = any(os.path.sameopenfile(folder, top) for top in (self.top, self.old_top))
        return sorted(name for name in os.listdir(folder) if not (is_top and name in HIDDEN_FOLDERS))

    # -- what the version lacks ------------------------------------------------------------------------------------------

    def _drop_newer(self, old_above: int, old_name: str, above: int | None, name: str, names: Names) -> None:
        if above is None:
            return
        with self._noting_failure(names), folder_at(old_above, [old_name]) as old, folder_at(above, [name]) as folder:
            if old is None or folder is None or self.is_hidden(self._path_in_version(names)):
                return
            with os.scandir(old) as entries:
                is_folder = {entry.name: entry.is_dir(follow_symlinks=False) for entry in entries}

            def drop(inner: str) -> None:
                if is_folder.get(inner):
                    self._drop_newer(old, inner, folder, inner, (*names, inner))
                elif inner not in is_folder and self.deletes and not self.only_adds:
                    self._delete(folder, inner, (*names, inner))
                elif inner not in is_folder:
                    self.changes.add(KEPT, (*names, inner))

            self._threads.for_each((one for one in self._names_in(folder) if is_folder.get(one, True)), drop)

    def _delete(self, above: int, name: str, names: Names) -> None:
        with self._noting_failure(names), folder_at(above, [name]) as folder:
            for inner in self._names_in(folder) if folder is not None else ():
                self._delete(folder or 0, inner, (*names, inner))
            self._before_overwriting(names if folder is None else ())
            if folder is None and (found := status_of(above, name)) is not None:
                self._require_unsaved(found)
            self._remove_name(above, name)
            self.changes.add(DELETED, names)

    def _remove_name(self, folder: int, name: str) -> None:
        if self.room is not None and (found := status_of(folder, name)) is not None:
            if found.st_nlink > 1:
                self._unlinked.add(found.st_ino)
            (os.rmdir if stat.S_ISDIR(found.st_mode) else os.unlink)(name, dir_fd=folder)
            self.room.after_freeing(found.st_blocks * 512)

    # -- what the version has --------------------------------------------------------------------------------------------

    def _restore(self, old_above: int, old_name: str, above: int | None, name: str, names: Names) -> None:
        """Restore one name, and everything below it. `above` is None only while changes are counted."""
        with self._noting_failure(names):
            old, now = os.stat(old_name, dir_fd=old_above, follow_symlinks=False), status_of(above, name)
            if self.is_hidden(self._path_in_version(names)):
                self.changes.add(HIDDEN, names)
                return
            if above is not None and now is not None and stat.S_IFMT(now.st_mode) != stat.S_IFMT(old.st_mode):
                if not self.deletes:
                    raise FileExistsError(
                        errno.EEXIST, "another kind of file has this name now, which --delete removes"
                    )
                self._before_overwriting()
                self._delete(above, name, names)
                now = None
            if stat.S_ISDIR(old.st_mode):
                self._restore_folder(old_above, old_name, above, name, names, is_new=now is None)
            elif stat.S_ISREG(old.st_mode):
                has_links = max(old.st_nlink, now.st_nlink if now else 1) > 1
                with self._one_at_a_time if has_links or old.st_size > SMALL_FILE_BYTES else nullcontext():
                    if not self._restore_further_name(old, now, above, names):
                        self._restore_file(old_above, old_name, above, now, names)
                        if old.st_nlink > 1:
                            self._first_names[old.st_ino] = names
            elif stat.S_ISLNK(old.st_mode):
                self._restore_link(old, os.readlink(old_name, dir_fd=old_above), above, now, names)
            elif now is None:
                raise OSError(errno.ENOTSUP, "devices, pipes and sockets are not restored")

    def _restore_folder(
        self, old_above: int, old_name: str, above: int | None, name: str, names: Names, *, is_new: bool
    ) -> None:
        with ExitStack() as stack:
            old = stack.enter_context(opened(old_name, READ | os.O_DIRECTORY, old_above))
            folder = None if is_new else stack.enter_context(opened(name, READ | os.O_DIRECTORY, above))
            if folder is None or self.with_old_rights or is_unfinished(folder):
                rights = self._rights_for(old, names)
            else:
                rights = with_access_of(read_rights(folder), read_rights(old))
            if is_new and self.room is not None:
                self.room.before_writing(0)
                os.mkdir(name, UNFINISHED_MODE, dir_fd=above)
                folder = stack.enter_context(opened(name, READ | os.O_DIRECTORY, above))
            if folder is None or is_new or rights != read_rights(folder):
                if not is_new:
                    self._before_overwriting()
                if folder is not None and self.room is not None:
                    _give_rights(folder, rights)
                self.changes.add(NEW if is_new else CHANGED, names)
            self._threads.for_each(
                self._names_in(old), lambda inner: self._restore(old, inner, folder, inner, (*names, inner))
            )
            if folder is not None and self.room is not None and is_new:
                found = os.fstat(old)
                os.utime(folder, ns=(found.st_atime_ns, found.st_mtime_ns))

    def _restore_further_name(
        self, old: os.stat_result, now: os.stat_result | None, above: int | None, names: Names
    ) -> bool:
        """Restore a hard link to a file that is restored already. Return False if this is the first name of its
        file."""
        if (first := self._first_names.get(old.st_ino)) is None:
            return False
        with folder_at(self.top, first[:-1]) as folder:
            file = status_of(folder, first[-1])
            if now is None or file is None or now.st_ino != file.st_ino:
                if now is not None:
                    self._before_overwriting(names)
                if self.room is not None and above is not None:
                    if folder is None:
                        return False
                    self._remove_name(above, names[-1])
                    os.link(first[-1], names[-1], src_dir_fd=folder, dst_dir_fd=above, follow_symlinks=False)
                self.changes.add(NEW if now is None else CHANGED, names, is_further_name=True)
        return True

    def _restore_file(
        self, old_above: int, old_name: str, above: int | None, now: os.stat_result | None, names: Names
    ) -> None:
        if now is not None and _is_untouched(os.stat(old_name, dir_fd=old_above, follow_symlinks=False), now):
            return
        with ExitStack() as stack:
            old = stack.enter_context(opened(old_name, READ, old_above))
            was, file, copies = os.fstat(old), None, False
            if now is not None:
                file = stack.enter_context(opened(names[-1], os.O_RDWR | READ if self.room else READ, above))
                found = os.fstat(file)
                if self._is_alike(old, file):
                    return
                self._before_overwriting(names)
                self._require_unsaved(found)
                # whoever has put another file here may still have it open, and must not get the old content through it
                is_another = (was.st_ino, was.st_uid) != (found.st_ino, found.st_uid) or found.st_nlink > was.st_nlink
                copies = (is_another or found.st_nlink == 1) and self._has_room_for_copy(
                    min(was.st_size, was.st_blocks * 512)
                )
                if is_another or copies:
                    stack.close()
                    old, file = stack.enter_context(opened(old_name, READ, old_above)), None
            rights = self._rights_for(old, names)
            if self.room is None:
                runs = () if file is None else _differing_runs(old, file)
                self.changes.written_bytes += (
                    was.st_blocks * 512 if file is None else sum(len(data) for _, data in runs)
                )
            elif now is not None and copies:
                self._replace(old, rights, above or 0, now, names, self.room)
            else:
                if file is None and above is not None:
                    if now is not None:
                        self._remove_name(above, names[-1])
                    file = os.open(names[-1], os.O_RDWR | os.O_CREAT | os.O_EXCL, UNFINISHED_MODE, dir_fd=above)
                    stack.callback(os.close, file)
                self.write_in_place(old, rights, file or 0, self.room)
        self.changes.add(NEW if now is None else CHANGED, names)

    def _is_alike(self, old: int, file: int) -> bool:
        was, found, present = os.fstat(old), os.fstat(file), read_rights(file)
        wanted = read_rights(old) if self.with_old_rights else with_access_of(present, read_rights(old))
        seems_alike = (was.st_size, was.st_mtime_ns, wanted) == (found.st_size, found.st_mtime_ns, present)
        return seems_alike and not any(_differing_runs(old, file))

    def _has_room_for_copy(self, size: int) -> bool:
        if self.room is None:
            return False
        free, inodes = os.fstatvfs(self.top), self._free_inodes()
        has_blocks = free.f_bavail * free.f_frsize > size + THREADS * SMALL_FILE_BYTES + SPARE_BYTES
        return has_blocks and (inodes is None or inodes > THREADS) and self.room.has_plenty(size)

    def _free_inodes(self) -> int | None:
        found = os.fstatvfs(self.top)
        return found.f_ffree if found.f_files else None

    def _require_unsaved(self, found: os.stat_result) -> None:
        """Our own removal of another name also changes the ctime of a file."""
        is_later = self.began_at < found.st_ctime < time.time() + CLOCKS_DIFFER_SECONDS
        if self.room is not None and is_later and found.st_ino not in self._unlinked:
            raise FileExistsError(errno.EEXIST, SAVED_MEANWHILE)

    def _replace(
        self, old: int, rights: FileRights, above: int, now: os.stat_result, names: Names, room: RoomWatch
    ) -> None:
        """The name of the copy is the same in each run, so the next one removes what a killed one has left."""
        name = names[-1]
        copy = f".restoring-{hashlib.sha256(os.fsencode(name)).hexdigest()[:16]}"
        self._remove_name(above, copy)
        try:
            with opened(copy, os.O_RDWR | os.O_CREAT | os.O_EXCL, above) as file:
                self.write_in_place(old, rights, file, room)
                os.fsync(file)
            self._before_overwriting(names)
            if (last := status_of(above, name)) is not None and not _is_untouched(now, last):
                raise FileExistsError(errno.EEXIST, SAVED_MEANWHILE)
            if now.st_nlink > 1:
                self._unlinked.add(now.st_ino)
            os.rename(copy, name, src_dir_fd=above, dst_dir_fd=above)
            room.after_freeing(now.st_blocks * 512)
        finally:
            self._remove_name(above, copy)

    def write_in_place(self, old: int, rights: FileRights, file: int, room: RoomWatch) -> None:
        """Give the open `file` these rights, and the content and times of the open file `old`. Only blocks that differ
        are written."""
        was, made = os.fstat(old), os.fstat(file)
        room.before_writing(0)
        _give_rights(file, rights)
        is_new_and_uncounted = not made.st_size and made.st_uid == rights.user  # a change of the owner is counted
        counted_blocks = 0 if is_new_and_uncounted else os.fstat(file).st_blocks
        for offset, data in _differing_runs(old, file):
            room.before_writing(len(data))
            done = 0
            while done < len(data):
                done += os.pwrite(file, data[done:], offset + done)
            with _COUNTING:
                self.changes.written_bytes += done
                self.on_progress(self.changes)
        with _COUNTING:
            self.changes.grown_bytes[rights.user] += (os.fstat(file).st_blocks - counted_blocks) * 512
        if (size := os.fstat(file).st_size) != was.st_size:
            os.ftruncate(file, was.st_size)
            room.after_freeing(max(size - was.st_size, 0))
        _give_rights(file, rights)  # a write takes the set-user-ID bit away
        os.utime(file, ns=(was.st_atime_ns, was.st_mtime_ns))

    def _restore_link(
        self, old: os.stat_result, target: str, above: int | None, now: os.stat_result | None, names: Names
    ) -> None:
        name = names[-1]
        if now is not None and os.readlink(name, dir_fd=above) == target:
            return
        if now is not None:
            self._before_overwriting()
        if self.room is not None and above is not None:
            self._remove_name(above, name)
            os.symlink(target, name, dir_fd=above)
            os.chown(name, old.st_uid, old.st_gid, dir_fd=above, follow_symlinks=False)
            os.utime(name, ns=(old.st_atime_ns, old.st_mtime_ns), dir_fd=above, follow_symlinks=False)
        self.changes.add(NEW if now is None else CHANGED, names)
