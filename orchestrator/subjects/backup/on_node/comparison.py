"""Compares a path in a backup with the mount, and says what has to be fetched. It changes nothing.

restic lists neither content nor ACLs. So a name counts as unchanged only if it still has its ctime, which no client can set.
"""

from __future__ import annotations

import calendar
import os
import re
import stat
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from orchestrator.subjects.backup.on_node.failure import shorten
from orchestrator.subjects.backup.on_node.fetch import (
    LEAST_BATCH_FILES,
    MOST_PATTERN_BYTES,
    MOST_PATTERNS,
    Batch,
    FolderBatches,
    listed_pattern,
)
from orchestrator.subjects.backup.on_node.lookup import (
    as_listed,
    filter_for,
    folded,
    folders_along,
    names_in,
    path_of,
    status_of,
)
from orchestrator.subjects.backup.on_node.restic import Restic
from orchestrator.subjects.clients.holders import FileHolders
from orchestrator.subjects.placing.on_node import OPEN_FOLDER

NEW, CHANGED, UNSURE, KEPT, CLOSED, FAILED = "new", "changed", "unsure", "kept", "closed", "failed"
MOST_LISTED, BLOCK_BYTES = 1000, 4096
KINDS = {"dir": stat.S_IFDIR, "file": stat.S_IFREG, "symlink": stat.S_IFLNK, "fifo": stat.S_IFIFO}
OTHER_KIND = "another kind of file has this name now. Rename that, or use --to"
TIME = re.compile(r"(\d+)-(\d+)-(\d+)T(\d+):(\d+):(\d+)(?:\.(\d+))?(?:Z|([+-])(\d+):(\d+))")


class FetchedChanges:
    """`counts`: by what is done to a name. `listed`: the first names of each kind, with why they have failed."""

    def __init__(self) -> None:
        self.counts: Counter[str] = Counter()
        self.listed: list[tuple[str, str, str]] = []

    def add(self, kind: str, path: str, why: str = "") -> None:
        """Count a change to one path of the mount."""
        self.counts[kind] += 1
        if self.counts[kind] <= MOST_LISTED:
            self.listed.append((kind, shorten(path.lstrip("/"), 1000), why))


class _Wanted(NamedTuple):
    patterns: tuple[str, ...]
    files: int
    size: int


class _Folder:
    """A folder of the backup whose listing has not ended. `place`: its path on the mount. `handle`: None unless it is
    there. `new`: its batches, if it is missing. `first`: where its entries begin in the list of what is wanted."""

    def __init__(self, path: str, place: str, handle: int | None, first: int, new: FolderBatches | None = None) -> None:
        self.path, self.place, self.handle, self.first, self.new = path, place, handle, first, new
        self.is_all_wanted, self.files = True, 1
        self.unmatched = {as_listed(name): name for name in ([] if handle is None else names_in(handle))}
        self._by_folded: dict[str, str] | None = None

    def twin_of(self, name: str) -> str | None:
        """The entry that Windows would take for this missing name."""
        if self._by_folded is None and self.handle is not None:
            self._by_folded = {folded(one): one for one in names_in(self.handle)}
        return (self._by_folded or {}).get(folded(name))


def nanoseconds(text: str) -> int | None:
    """Parse a time of restic's JSON; None if Python has no such year."""
    found = TIME.fullmatch(text)
    if found is None or not 0 < int(found[1]) <= 9999:
        return None
    offset = int(f"{found[8]}1") * (3600 * int(found[9]) + 60 * int(found[10])) if found[8] else 0
    seconds = calendar.timegm(tuple(int(one) for one in found.groups()[:6])) - offset
    return seconds * 10**9 + int((found[7] or "").ljust(9, "0"))


def difference(entry: dict[str, Any], now: os.stat_result, *, with_old_rights: bool) -> str:
    """Return CHANGED or UNSURE, or "" if the name is as it was in the backup."""
    was = entry["uid"], entry["gid"], entry.get("mode", 0) & 0o777
    if with_old_rights and was != (now.st_uid, now.st_gid, now.st_mode & 0o777):
        return CHANGED
    if not with_old_rights and entry["type"] == "dir":
        return ""
    if entry["type"] == "file" and (entry["size"], nanoseconds(entry["mtime"])) != (now.st_size, now.st_mtime_ns):
        return CHANGED
    is_untouched = (nanoseconds(entry["ctime"]), entry.get("inode", now.st_ino)) == (now.st_ctime_ns, now.st_ino)
    return "" if is_untouched else UNSURE


class BackupComparison:
    """Compares `source` in the request's snapshot with `target` below the open mount `top`. `fetched_bytes`: the room
    that the fetched files need. `new_tops`: how many new names lie in folders that exist."""

    def __init__(self, request: dict[str, Any], top: int) -> None:
        self.request, self.top, self.holders = request, top, FileHolders(request["mount"])
        self.changes, self.fetched_bytes, self.new_tops = FetchedChanges(), 0, 0
        self._batches: list[Batch] = []
        self._wanted: list[_Wanted] = []
        self._open: list[_Folder] = []

    def run(self, restic: Restic) -> None:
        """Compare. Raises OSError and JobError."""
        source, target = self.request["source"], self.request["target"]
        path = path_of(source)

        def hear(entry: dict[str, Any]) -> None:
            if f"{entry['path']}/".startswith(f"{path}/") and entry["type"] != "socket":
                self._take(entry, as_listed(target[-1]) if entry["path"] == path else entry["name"])

        with folders_along(self.top, target[:-1]) as folders:
            has_folder = len(folders) >= len(target)
            if not has_folder:
                self._add_missing_folders(folders[-1], target[:-1], len(folders) - 1)
            above = _Folder(path_of(source[:-1]), path_of(target[:-1]), folders[-1] if has_folder else None, 0)
            self._open = [above]
            restic.list_entries(self.request["snapshot"], "--recursive", filter_for(source), hear=hear)
            while len(self._open) > 1:
                self._leave()
            if not source:
                self._add_kept(above)

    def batches(self) -> Iterator[Batch]:
        """Yield what restic has to fetch."""
        yield from self._batches
        patterns: list[str] = []
        files = size = characters = 0
        for one in self._wanted:
            patterns += one.patterns
            files, size, characters = files + one.files, size + one.size, characters + sum(map(len, one.patterns))
            is_full = (
                len(patterns) >= MOST_PATTERNS or files >= LEAST_BATCH_FILES or 4 * characters >= MOST_PATTERN_BYTES
            )
            if is_full or one is self._wanted[-1]:
                yield Batch(patterns, size)
                patterns, files, size, characters = [], 0, 0, 0

    def _add_missing_folders(self, last: int, names: Sequence[str], depth: int) -> None:
        if status_of(last, names[depth]) is not None:
            raise NotADirectoryError(0, "this is no folder now. Rename it, or use --to", path_of(names[: depth + 1]))
        if self.request["is_copy"]:
            raise FileNotFoundError(0, "there is no such folder", path_of(names))
        for end in range(depth, len(names)):
            self.changes.add(NEW, path_of(names[: end + 1]))

    def _take(self, entry: dict[str, Any], name: str) -> None:
        while not entry["path"].startswith(f"{self._open[-1].path}/"):
            self._leave()
        above = self._open[-1]
        if above.new is not None:
            self._count(NEW, f"{above.place}{entry['path'][len(above.path) :]}", entry)
            above.new.add(entry)
            return
        if above.handle is None and len(self._open) > 1:  # below a folder that cannot be restored
            return
        is_folder, name = entry["type"] == "dir", above.unmatched.pop(name, name)
        place, pattern = f"{above.place}/{name}", listed_pattern(entry["path"])
        kind, why = self._judge(entry, above, name)
        if kind:
            self._count(kind, place, entry, why)
        above.is_all_wanted &= kind in (NEW, CHANGED, UNSURE) or (is_folder and not kind)
        self.new_tops += kind == NEW
        if is_folder:
            is_there = kind not in (NEW, FAILED)
            handle = os.open(name, OPEN_FOLDER, dir_fd=above.handle) if is_there else None
            new = FolderBatches(self.request["backup"]["files"]) if kind == NEW else None
            self._open.append(_Folder(entry["path"], place, handle, len(self._wanted), new))
            if is_there and kind:
                self._wanted.append(_Wanted((pattern, f"!{pattern}/*"), 1, 0))
        elif kind in (NEW, CHANGED, UNSURE):
            above.files += 1
            self._wanted.append(_Wanted((pattern,), 1, entry.get("size", 0)))

    def _judge(self, entry: dict[str, Any], above: _Folder, name: str) -> tuple[str, str]:
        """Return what is to be done with an entry, and why it cannot be restored."""
        now = None if above.handle is None else status_of(above.handle, name)
        if not above.place and folded(name) in self.request["hidden"]:
            return FAILED, "" if name in self.request["hidden"] else "the server has a folder of this name"
        if now is None:
            twin = above.twin_of(name)
            return (
                (NEW, "") if twin is None else (FAILED, f"Windows takes {twin} for this name. Rename that, or use --to")
            )
        if stat.S_IFMT(now.st_mode) != KINDS.get(entry["type"]):
            return FAILED, OTHER_KIND
        kind = difference(entry, now, with_old_rights=self.request["with_old_rights"])
        holder = self.holders.holder_of(f"{above.place}/{name}"[1:]) if kind and entry["type"] == "file" else ""
        return (FAILED, f"{holder} has it open") if holder else (kind, "")

    def _count(self, kind: str, place: str, entry: dict[str, Any], why: str = "") -> None:
        if kind != FAILED:
            self.fetched_bytes += max(1, -(-entry.get("size", 0) // BLOCK_BYTES)) * BLOCK_BYTES
        if kind != FAILED or why:  # lost+found is left out without a word
            self.changes.add(kind, place, why)

    def _leave(self) -> None:
        folder = self._open.pop()
        above, pattern = self._open[-1], listed_pattern(folder.path)
        if folder.new is not None:
            batches = folder.new.finish() if self.request["has_batches"] else []
            self._batches += batches
            folder.files += folder.new.listed_files
            self._wanted.append(
                _Wanted((pattern,), folder.files, folder.new.listed_bytes - sum(one.size for one in batches))
            )
        elif folder.handle is not None:
            os.close(folder.handle)
            self._add_kept(folder)
            if folder.is_all_wanted and folder.files <= LEAST_BATCH_FILES and len(self._wanted) > folder.first:
                size = sum(one.size for one in self._wanted[folder.first :])
                self._wanted[folder.first :] = [_Wanted((pattern,), folder.files, size)]
        above.files += folder.files
        above.is_all_wanted &= folder.is_all_wanted

    def _add_kept(self, folder: _Folder) -> None:
        for name in sorted(folder.unmatched.values()):
            if folder.place or name not in self.request["hidden"]:
                self.changes.add(KEPT, f"{folder.place}/{name}")
