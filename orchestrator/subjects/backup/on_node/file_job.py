"""The job that restores files onto a mount that clients use.

restic writes into a folder that only root can enter. Each file is complete and on the disk before a rename gives it its
name, so nothing is written into a client's file, and an interruption leaves no file half restored.
"""

from __future__ import annotations

import errno
import json
import os
import stat
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from orchestrator.subjects.backup.on_node.comparison import (
    CHANGED,
    CLOSED,
    FAILED,
    KEPT,
    NEW,
    OTHER_KIND,
    BackupComparison,
    FetchedChanges,
)
from orchestrator.subjects.backup.on_node.failure import describe_failure
from orchestrator.subjects.backup.on_node.fetch import fetch_batches, limit_memory
from orchestrator.subjects.backup.on_node.files import remove, replace_file, run_tool, server_folder
from orchestrator.subjects.backup.on_node.job import NodeJob
from orchestrator.subjects.backup.on_node.lookup import as_listed, folders_along, names_in, path_of, status_of
from orchestrator.subjects.clients.holders import FileHolders
from orchestrator.subjects.placing.audience import with_access_of
from orchestrator.subjects.placing.file_rights import FileRights, read_rights, set_rights, unless_attribute_is_missing
from orchestrator.subjects.placing.finish import finish_writing
from orchestrator.subjects.placing.on_node import (
    DEFAULT_ACL,
    FATAL_ERRORS,
    OPEN_FOLDER,
    opened,
    read_range,
    rename_without_replacing,
)
from orchestrator.subjects.placing.todays_rights import WHY_CLOSED, TodaysRights

STAGING_FOLDER, TREE = "fetched", "tree"
READ = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK


class FileRestore(NodeJob):
    """Compares again, fetches what differs, and gives it its names. The changes go into the file `result`."""

    def run(self) -> None:
        """Restore the files, and put any failure into the job's state."""
        try:
            with opened(self.request["mount"], os.O_RDONLY | os.O_DIRECTORY) as top, self._staging() as staging:
                result = self._restore(top, staging)
            replace_file(self.folder / "result", json.dumps(result).encode())
        except Exception as error:  # noqa: BLE001 - nobody may be listening, so the state has to tell of every error
            self.state["failure"] = describe_failure(self.request, error, self.state["stage"])
            self.show(self.state["stage"])

    @contextmanager
    def _staging(self) -> Iterator[Path]:
        folder = server_folder(self.request["mount"]) / STAGING_FOLDER
        remove(folder)
        folder.mkdir(0o700)
        try:
            with unless_attribute_is_missing():  # an old restic keeps an ACL that a file has inherited
                os.removexattr(folder, DEFAULT_ACL)
            (folder / TREE).mkdir()
            yield folder
        finally:
            remove(folder)

    def _restore(self, top: int, staging: Path) -> dict[str, Any]:
        request, compared = self.request, BackupComparison(self.request, top)
        limit_memory(self.restic, request["backup"])
        compared.run(self.restic)
        batches = list(compared.batches())
        total = sum(one.size for one in batches)

        def show(done: int) -> None:
            self.show("restore", min(done, total), total)

        # by its working folder, restic cannot get below the mount, even if that is taken away
        target = f"/proc/self/cwd/{TREE}"
        too_long = fetch_batches(self.restic, request["snapshot"], batches, target, show, folder=str(staging))
        run_tool("sync", "-f", str(staging))
        placer = TreeMover(request)
        with opened(str(staging / TREE), OPEN_FOLDER) as tree:
            placer.run(tree, top)
        finish_writing(request["mount"], [request["target"]])
        changes = placer.changes
        for path, why in too_long.items():
            changes.add(FAILED, path_of(request["target"]) + path[len(path_of(request["source"])) :], why)
        failed = {path for kind, path, _ in changes.listed if kind == FAILED}
        changes.listed += [
            one for one in compared.changes.listed if one[0] in (NEW, KEPT, FAILED) and one[1] not in failed
        ]
        changes.counts.update({kind: compared.changes.counts[kind] for kind in (KEPT, FAILED)})
        inside_new = compared.changes.counts[NEW] - compared.new_tops - len(too_long)
        changes.counts[NEW] = max(inside_new + placer.new_tops, 0)
        return {"counts": +changes.counts, "listed": changes.listed, "written_bytes": compared.fetched_bytes}


def _rights(file: int) -> FileRights:
    return read_rights(file, with_label=False)


def _is_same(staged: int, staged_name: str, folder: int, name: str, *, with_rights: bool) -> bool:
    """Compare two entries of the same kind that are no folders."""
    was, now = os.lstat(staged_name, dir_fd=staged), os.lstat(name, dir_fd=folder)
    if any(
        getattr(was, key) != getattr(now, key) for key in ("st_size", *("st_uid", "st_gid", "st_mode") * with_rights)
    ):
        return False
    if not stat.S_ISREG(was.st_mode):
        return not stat.S_ISLNK(was.st_mode) or os.readlink(staged_name, dir_fd=staged) == os.readlink(
            name, dir_fd=folder
        )
    with opened(staged_name, READ, staged) as ours, opened(name, READ, folder) as theirs:
        wanted = _rights(ours) if with_rights else with_access_of(_rights(theirs), _rights(ours))
        if (was.st_mtime_ns, wanted) != (now.st_mtime_ns, _rights(theirs)):
            return False
        return all(map(bytes.__eq__, read_range(ours, 0, was.st_size), read_range(theirs, 0, was.st_size)))


class TreeMover:
    """Moves the fetched tree into the mount. `new_tops`: how many names it has added to folders that exist."""

    def __init__(self, request: dict[str, Any]) -> None:
        self.request, self.holders = request, FileHolders(request["mount"])
        self.changes, self.new_tops = FetchedChanges(), 0
        self._replaced: set[int] = set()  # inodes with further names, whose ctime this job has changed

    def run(self, tree: int, top: int) -> None:
        """Place what lies below the open folder `tree`. The folders above the path keep their rights, if they exist.
        Raises OSError."""
        source, target = self._staged_names(tree), self.request["target"]
        if not self.request["with_old_rights"]:
            copied = source if self.request["is_copy"] else ()
            self._give_todays_rights(TodaysRights(tree, top, self.request["withdrawn"], copied), tree, top, ())
        if not target:
            self._place_entries(tree, top, "")
        elif len(source) == len(self.request["source"]):  # otherwise nothing had to be fetched
            with folders_along(tree, source[:-1]) as staged, folders_along(top, target[:-1]) as folders:
                depth = len(folders) - 1
                if self.request["is_copy"] and len(folders) < len(target):
                    raise FileNotFoundError(errno.ENOENT, "there is no such folder", path_of(target[:-1]))
                level = -1 if self.request["is_copy"] else depth
                name = source[level] if as_listed(source[level]) == target[depth] else target[depth]
                self._place(staged[level], source[level], folders[-1], name, path_of(target[: depth + 1]))

    def _give_todays_rights(
        self, todays: TodaysRights, staged: int, folder: int | None, names: tuple[str, ...]
    ) -> None:
        """`folder`: the one that has these names today. A folder that exists is not placed, so the fetched one keeps
        its old rights, by which its files are judged."""
        source, target = self.request["source"], self.request["target"]
        for name in names_in(staged):
            was, now = os.lstat(name, dir_fd=staged), None if folder is None else status_of(folder, name)
            if not (stat.S_ISDIR(was.st_mode) or stat.S_ISREG(was.st_mode)):
                continue
            with ExitStack() as stack:
                old, path = stack.enter_context(opened(name, READ, staged)), (*names, name)
                stays = now is not None and stat.S_ISDIR(now.st_mode) and stat.S_ISDIR(was.st_mode)
                is_placed = len(path) >= len(source) if self.request["is_copy"] else not stays
                chosen = todays.choose(old, path) if is_placed else None
                if stat.S_ISDIR(was.st_mode):
                    today = stack.enter_context(opened(name, OPEN_FOLDER, folder)) if stays else None
                    self._give_todays_rights(todays, old, today, path)
                if chosen is not None and chosen.rights != read_rights(old):
                    set_rights(old, chosen.rights)
                if chosen is not None and chosen.is_closed:
                    self.changes.add(CLOSED, path_of([*target[: len(path)], *path[len(source) :]]), WHY_CLOSED)

    def _staged_names(self, tree: int) -> list[str]:
        """The source with the true bytes of its names, as far as it was fetched."""
        names: list[str] = []
        for listed in self.request["source"]:
            with folders_along(tree, names) as folders:
                found = sorted(one for one in names_in(folders[-1]) if as_listed(one) == listed)
            if not found:
                break
            names.append(found[0])
        return names

    def _place_entries(self, staged: int, folder: int, place: str) -> None:
        for name in sorted(names_in(staged)):
            self._place(staged, name, folder, name, f"{place}/{name}")

    def _place(self, staged: int, staged_name: str, folder: int, name: str, place: str) -> None:
        try:
            was, now = os.lstat(staged_name, dir_fd=staged), status_of(folder, name)
            if now is None:
                rename_without_replacing(staged, staged_name, folder, name)
                self.new_tops += 1
            elif stat.S_IFMT(was.st_mode) != stat.S_IFMT(now.st_mode):
                raise FileExistsError(errno.EEXIST, OTHER_KIND)
            elif stat.S_ISDIR(was.st_mode):
                with opened(staged_name, OPEN_FOLDER, staged) as ours, opened(name, OPEN_FOLDER, folder) as theirs:
                    if self.request["with_old_rights"] and _rights(ours) != _rights(theirs):
                        self._require_as_planned(now)
                        set_rights(theirs, _rights(ours))
                        self.changes.add(CHANGED, place)
                    self._place_entries(ours, theirs, place)
            elif not _is_same(staged, staged_name, folder, name, with_rights=self.request["with_old_rights"]):
                self._replace(staged, staged_name, folder, name, place)
        except OSError as error:
            if error.errno in FATAL_ERRORS:
                raise
            self.changes.add(FAILED, place, error.strerror or str(error))

    def _replace(self, staged: int, staged_name: str, folder: int, name: str, place: str) -> None:
        if holder := self.holders.holder_of(place[1:]):
            raise OSError(errno.EBUSY, f"{holder} has it open")
        now = os.lstat(name, dir_fd=folder)
        if now.st_ino not in self._replaced:
            self._require_as_planned(now)
        os.replace(staged_name, name, src_dir_fd=staged, dst_dir_fd=folder)
        if now.st_nlink > 1:
            self._replaced.add(now.st_ino)
        self.changes.add(CHANGED, place)

    def _require_as_planned(self, now: os.stat_result) -> None:
        """Clients go on working during a restore. The owner has not agreed to lose that work, and no version has it."""
        if not self.request["overwrites"] or now.st_ctime_ns > self.request["planned_at"]:
            raise FileExistsError(errno.EEXIST, "it has changed since the files were compared")
