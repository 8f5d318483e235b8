"""Merges the old server's files into a folder that clients use.

Each file is compared with the last copy on both sides. What has to come is fetched into a folder that only root can
enter, and gets its rights there. Only then it gets its name. Clients have chosen the names on the pair, so no link is
followed.
"""

from __future__ import annotations

import errno
import os
import shutil
import stat
import subprocess
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from orchestrator.subjects.move_in.on_node import apple_double
from orchestrator.subjects.move_in.on_node.old_rights import NewRights, OldRights, give_rights, has_acl_of_client
from orchestrator.subjects.move_in.on_node.old_server import MOST_ERRORS, Entry, OldServer
from orchestrator.subjects.move_in.on_node.source_list import Copied, line_of, lost_by_source, read_list, stamp_of
from orchestrator.subjects.placing import audience
from orchestrator.subjects.placing.file_rights import read_rights, set_rights
from orchestrator.subjects.placing.on_node import (
    FATAL_ERRORS,
    OPEN_FOLDER,
    name_to_try,
    opened,
    rename_without_replacing,
)
from orchestrator.subjects.placing.todays_rights import OPEN, opened_along

NEW, REPLACED, CONFLICT, SAME = "new", "replaced", "conflict", "same"
CHANGED_HERE, DELETED_HERE, DELETED, CLOSED = "changed_here", "deleted_here", "deleted", "closed"
CLOSED_FOLDERS = "closed_folders"
"""Those that have got rights which shut some users out."""
FETCHED = (NEW, REPLACED, CONFLICT)
LISTED, MOST_LISTED = (REPLACED, CONFLICT, CHANGED_HERE, DELETED_HERE, DELETED, CLOSED), 1000
LABEL = "from the old server"
NO_ROOM_FOR_STREAMS = (errno.ENOENT, errno.ENOSPC, errno.E2BIG, errno.ERANGE)


def choose_action(entry: Entry, last: Copied | None, here: bytes | None) -> str:
    """`last`: what the last copy has brought. `here`: the stamp of the pair's file, if there is one."""
    is_changed_there = last is None or not last.is_like(entry.stamp)
    if here is None:
        return DELETED_HERE if last is not None and last.rights and not is_changed_there else NEW
    if here == entry.stamp:
        return SAME
    if not is_changed_there:
        return CHANGED_HERE
    is_untouched = last is not None and last.is_like(here)
    return REPLACED if is_untouched and here.partition(b" ")[0] <= entry.stamp.partition(b" ")[0] else CONFLICT


def _status(folder: int | None, name: str) -> os.stat_result | None:
    with suppress(FileNotFoundError):
        return None if folder is None else os.lstat(name, dir_fd=folder)
    return None


@contextmanager
def _folder_of(top: int | None, names: Sequence[str]) -> Iterator[int | None]:
    """Open the folder that has the last of these names; None if it is missing."""
    with ExitStack() as stack:
        along = [] if top is None else [top, *stack.enter_context(opened_along(top, names[:-1]))]
        yield along[-1] if len(along) == len(names) and stat.S_ISDIR(os.fstat(along[-1]).st_mode) else None


class Merge:
    """`top`: the open folder on the pair, or None if it is still to be made. `listed`: the file with the list of the last
    copy. `counts`, `names`: by action. Each method raises SourceError and OSError."""

    def __init__(
        self, server: OldServer, rights: OldRights, top: int | None, listed: Path, *, with_deleted: bool
    ) -> None:
        """`with_deleted`: what was deleted on the pair comes again. It also does into an empty folder."""
        self._server, self._rights, self._top, self._listed = server, rights, top, listed
        self._with_deleted = with_deleted or top is None or not os.listdir(top)  # noqa: PTH208 - an open folder
        self._last = {hash(path): one for path, one in read_list(listed)}
        self._own_folders: set[tuple[str, ...]] = set()
        self._fresh_folders: set[tuple[str, ...]] = set()
        self.counts: Counter[str] = Counter()
        self.names: list[tuple[str, str, str]] = []
        self.errors: list[str] = []

    def _note(self, action: str, path: str, other_name: str = "") -> None:
        if action == CLOSED or not (path.endswith("/") or path.rpartition("/")[2].startswith(apple_double.PREFIX)):
            self.counts[action] += 1
            if action in LISTED and self.counts[action] <= MOST_LISTED:
                self.names.append((action, path.rstrip("/"), other_name))

    def _action_for(self, entry: Entry, here: os.stat_result | None) -> str:
        last = self._last.get(hash(entry.path))
        if entry.is_folder and here is not None:
            return SAME if stat.S_ISDIR(here.st_mode) else CONFLICT
        action = choose_action(entry, last, here and stamp_of(here))
        return NEW if action == DELETED_HERE and self._with_deleted else action

    def _planned(self) -> Iterator[tuple[Entry, str]]:
        for entry in self._server.entries():
            with _folder_of(self._top, entry.names) as folder:
                yield entry, self._action_for(entry, _status(folder, entry.names[-1]))

    def preview(self) -> None:
        """Count what `run` would do."""
        for entry, action in self._planned():
            self.counts["found"] += 1
            self._note(action, entry.path)
            if action == NEW and self._rights.of(entry).is_closed:
                self._note(CLOSED, entry.path)
        self._delete_what_is_gone(writes=False)

    def run(
        self, staging: Path, holders: Callable[[str], str], show: Callable[[int], None], *, has_streams: bool
    ) -> None:
        """`staging` stays after an interruption, so that the next run need not fetch its files again."""
        wanted = {hash(entry.path) for entry, action in self._planned() if action in FETCHED}
        paths = (
            one.path for one in self._server.entries() if hash(one.path) in wanted or hash(_data_file(one)) in wanted
        )
        was_begun = staging.exists()
        staging.mkdir(0o700, exist_ok=True)
        self._server.fetch(paths, staging, show)
        if was_begun:
            self._drop_leftovers(staging, wanted)
        subprocess.run(["sync", "-f", staging], check=True)
        fresh, doubles = self._listed.with_name(f"{self._listed.name}.new"), []
        fresh.touch(0o600)
        with opened(str(staging), OPEN_FOLDER) as staged, fresh.open("wb") as kept:
            for entry in self._server.entries():
                self.counts["found"] += 1
                last = self._last.get(hash(entry.path))
                if copied := self._try_to_place(entry, staged, holders) or last:
                    kept.write(line_of(entry.path, copied))
                if has_streams and _data_file(entry):
                    doubles.append(entry.names)
            if not self._server.is_complete:
                present = {hash(one.path) for one in self._server.entries()}
                kept.writelines(line_of(*one) for one in read_list(self._listed) if hash(one[0]) not in present)
        self.counts["converted"] = sum(map(self._convert, doubles))
        self._delete_what_is_gone(writes=True)
        subprocess.run(["sync", "-f", staging], check=True)  # the list must not name a file that a power cut takes away
        fresh.replace(self._listed)
        shutil.rmtree(staging)

    def _drop_leftovers(self, staging: Path, wanted: set[int]) -> None:
        """They would be placed with their folders."""
        listed = {hash(one.path) for one in self._server.entries()}
        for folder, folders, files in os.walk(staging):
            for path in (Path(folder, name) for name in (*folders, *files)):
                relative = str(path.relative_to(staging))
                if path.is_dir() and not path.is_symlink():
                    if hash(f"{relative}/") not in listed:
                        shutil.rmtree(path)
                elif hash(relative) not in wanted and not path.name.startswith(apple_double.PREFIX):
                    path.unlink()

    def _try_to_place(self, entry: Entry, staged: int, holders: Callable[[str], str]) -> Copied | None:
        try:
            with _folder_of(self._top, entry.names) as folder, _folder_of(staged, entry.names) as source:
                return self._place(entry, source, folder, holders)
        except OSError as error:
            if error.errno in FATAL_ERRORS:
                raise
            self.errors = [*self.errors, f"{entry.path}: {error.strerror}"][:MOST_ERRORS]
            return None

    def _place(
        self, entry: Entry, source: int | None, folder: int | None, holders: Callable[[str], str]
    ) -> Copied | None:
        """Return the entry of the new list; None if the file has not arrived."""
        name, rights = entry.names[-1], self._rights.of(entry)
        here, fetched = _status(folder, name), _status(source, name)
        action, last = self._action_for(entry, here), self._last.get(hash(entry.path))
        if folder is not None and here is not None and self._has_come_with_folder(entry, here):
            action, fetched, source = NEW, here, None
        elif here is None and fetched is not None:  # also a deleted folder that has got a new file
            action = NEW
        if folder is None or (action in FETCHED and fetched is None):
            if action == DELETED_HERE:
                self._note(action, entry.path)
            return None
        has_new_rights = last is None or last.rights != rights.digest
        if action == REPLACED and holders(entry.path):
            action = CONFLICT
        if action == NEW:
            self._place_new(entry, rights, source, folder)
        elif action == CONFLICT:
            self._note(CONFLICT, entry.path, self._place_beside(entry, rights, source or 0, folder))
        elif action == REPLACED:
            self._replace(entry, rights if has_new_rights else None, source or 0, folder)
        elif here is not None and not stat.S_ISLNK(here.st_mode):
            self._renew_rights(entry, rights if has_new_rights else None, folder)
        if action != CONFLICT:
            self._note(action, entry.path)
        return Copied(stamp_of(fetched) if fetched and action in FETCHED else entry.stamp, rights.digest)

    def _has_come_with_folder(self, entry: Entry, here: os.stat_result) -> bool:
        """Such a file still belongs to root alone. A client may have made another one there already."""
        is_roots = here.st_uid == 0 and (entry.is_link or not here.st_mode & 0o077)
        return entry.names[:-1] in self._fresh_folders and is_roots

    def _give(self, entry: Entry, rights: NewRights, file: int, folder: int) -> None:
        """Below a folder whose rights were set on the pair, what the old server leaves open inherits from that folder."""
        inherits = entry.names[:-1] in self._own_folders and (rights.is_open or rights.is_closed)
        give_rights(file, folder, NewRights() if inherits else rights)
        if rights.is_closed and not inherits:
            self._note(CLOSED, entry.path)
        self.counts[CLOSED_FOLDERS] += entry.is_folder and not rights.is_open
        if inherits and entry.is_folder:
            self._own_folders.add(entry.names)

    def _place_new(self, entry: Entry, rights: NewRights, source: int | None, folder: int) -> None:
        """`source`: None if it has come with its folder."""
        name = entry.names[-1]
        if not entry.is_link:
            with opened(name, OPEN, folder if source is None else source) as file:
                self._give(entry, rights, file, folder)
        if source is not None:
            rename_without_replacing(source, name, folder, name)
        if entry.is_folder:
            self._fresh_folders.add(entry.names)

    def _has_own_rights(self, entry: Entry, file: int) -> bool:
        is_below = entry.names[:-1] in self._own_folders
        if (is_own := is_below or has_acl_of_client(file)) and entry.is_folder:
            self._own_folders.add(entry.names)
        self.counts["own_rights"] += is_own and not is_below
        return is_own

    def _renew_rights(self, entry: Entry, rights: NewRights | None, folder: int) -> None:
        with opened(entry.names[-1], OPEN, folder) as file:
            if not self._has_own_rights(entry, file) and rights is not None:
                self._give(entry, rights, file, folder)

    def _replace(self, entry: Entry, rights: NewRights | None, source: int, folder: int) -> None:
        name = entry.names[-1]
        with opened_along(source, [name]) as new, opened_along(folder, [name]) as old:
            if new and old and (self._has_own_rights(entry, old[0]) or rights is None):
                set_rights(new[0], audience.with_access_of(read_rights(old[0]), read_rights(new[0])))
            elif new:
                self._give(entry, self._rights.of(entry), new[0], folder)
        os.rename(name, name, src_dir_fd=source, dst_dir_fd=folder)

    def _place_beside(self, entry: Entry, rights: NewRights, source: int, folder: int) -> str:
        """The copy admits nobody whom either side shuts out. Returns its name."""
        name = entry.names[-1]
        if entry.is_folder:
            raise FileExistsError(errno.EEXIST, "a file has this folder's name on the pair. Rename that file")
        with opened_along(source, [name]) as new, opened_along(folder, [name]) as old:
            if new:
                self._give(entry, rights, new[0], folder)
            if new and old and not audience.gives_no_more(new[0], old[0]):
                is_narrower = stat.S_ISREG(os.fstat(old[0]).st_mode) and (
                    rights.is_open or audience.gives_no_more(old[0], new[0])
                )
                access = read_rights(old[0]) if is_narrower else audience.closed_rights(is_folder=False)
                set_rights(new[0], audience.with_access_of(access, read_rights(new[0])))
        attempt, stamp = 1, stamp_of(os.lstat(name, dir_fd=source))
        while found := _status(folder, other := name_to_try("/".join(entry.names[:-1]), name, LABEL, attempt)):
            if stamp_of(found) == stamp:  # an interrupted run has placed it
                return other
            attempt += 1
        rename_without_replacing(source, name, folder, other)
        return other

    def _convert(self, names: Sequence[str]) -> bool:
        """A file `._NAME` stays as it is if there is no NAME, or if the attributes of NAME have no room for it."""
        with _folder_of(self._top, names) as folder:
            try:
                return folder is not None and apple_double.convert(folder, names[-1])
            except OSError as error:
                if error.errno not in NO_ROOM_FOR_STREAMS:
                    raise
        return False

    def _delete_what_is_gone(self, *, writes: bool) -> None:
        """A file goes only if nobody has changed it on the pair, and a folder only if it is empty."""
        if not self._server.is_complete:
            return
        gone, spared = lost_by_source(self._listed, (one.path for one in self._server.entries()))
        self.counts["spared"] = len(spared)
        for path in sorted(gone, reverse=True):
            *_, name = names = path.rstrip("/").split("/")
            with _folder_of(self._top, names) as folder:
                if folder is None or (found := _status(folder, name)) is None:
                    continue
                if not stat.S_ISDIR(found.st_mode) and gone[path].is_like(stamp_of(found)):
                    self._note(DELETED, path)
                    if writes:
                        os.unlink(name, dir_fd=folder)
                elif writes and path.endswith("/") and stat.S_ISDIR(found.st_mode):
                    _remove_if_empty(folder, name)


def _data_file(entry: Entry) -> str:
    """Return the path of NAME for a file `._NAME`, which has to come again with it; else ""."""
    *above, name = entry.names
    is_double = name.startswith(apple_double.PREFIX) and not entry.is_folder
    return "/".join((*above, name[len(apple_double.PREFIX) :])) if is_double else ""


def _remove_if_empty(folder: int, name: str) -> None:
    try:
        os.rmdir(name, dir_fd=folder)
    except OSError as error:
        if error.errno != errno.ENOTEMPTY:
            raise
