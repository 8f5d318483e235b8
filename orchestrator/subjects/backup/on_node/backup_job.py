"""The job that stores a snapshot's files, and then tries a restore. Its result goes into the node's record."""

from __future__ import annotations

import filecmp
import json
import math
import os
import random
import re
import stat
import subprocess
import time
from collections.abc import Callable, Container, Iterable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

from orchestrator.subjects.backup.on_node.expiry import expire_backups
from orchestrator.subjects.backup.on_node.failure import JobError, describe_failure, shorten
from orchestrator.subjects.backup.on_node.files import (
    DATABASES,
    IDENTITY_FILES,
    LEFT_OUT,
    STATE_FOLDER,
    can_hold_attributes,
    own_entries,
    remove,
    replace_file,
    rights_of,
    unpack,
    used_bytes,
)
from orchestrator.subjects.backup.on_node.job import NodeJob, keep_record, stored_record
from orchestrator.subjects.backup.on_node.restic import MANIFEST_FORMAT, TAG, TOO_LONG, literal_pattern

SAMPLE_FILES, SAMPLE_WALKS, LARGEST_SAMPLE_BYTES, SAMPLE_BYTES = 30, 300, 64 << 20, 256 << 20
LONGEST_SAMPLE_PATH_BYTES = 1024
"""The trial's own folder comes before it, and all paths have to fit on one command line."""
MOST_UNREADABLE, NAMED_FILES = 100, 5
"""More unreadable files are a fault of the disk. Such a backup must not take the place of a good one."""
NO_ROOM = ("no space left on device", "argument list too long", "numerical result out of range")
"""What a file system says to an attribute that is too large."""
PACK_BYTES, MOST_PARTS = 17 << 20, 256
VIEW_SECONDS = 120
FIRST_RESTIC_WITH_NO_SCAN = (0, 15)


class Backup(NodeJob):
    """The job that backs up the views of the snapshots, and tries a restore if the request asks for one. The node keeps
    the views for as long as `keeper` runs."""

    def __init__(self, request: dict[str, Any]) -> None:
        super().__init__(request)
        self.record = request["record"]
        self.views = {name: Path(folder) for name, folder in request["views"].items()}
        self.keeper = subprocess.Popen(["/bin/cat"], stdin=subprocess.PIPE)
        self.state["keeper"] = self.keeper.pid
        self.restic.environment["ORCHESTRATE_BACKUP"] = request["view_top"]  # so that it ends with the view
        self.ids: dict[str, str] = {}
        self.left_out: dict[Path, str] = {}  # by their paths in the views

    def run(self) -> None:
        """Wait until the views are valid, and back them up. If the request asks for it, then try a restore, and delete
        old backups."""
        deadline = time.monotonic() + VIEW_SECONDS
        while not self._is_view_valid():
            if time.monotonic() > deadline:
                return  # the caller has given way, so this counts as an interruption
            time.sleep(1)  # until the caller has left the views to the keeper
        may_expire = self.request["keep_days"] and self.record["trial_failure"] is None
        if not self._attempt("backup", self._back_up):
            if may_expire and re.search(
                self.request["signs"]["full"], self.record["backup_failure"]["said"], re.IGNORECASE
            ):
                self._attempt("expiry", partial(self._expire, "--max-repack-size=0"))  # so that the next backup fits
            return
        if not self.record["backup"]["files"]:
            return
        if self.request["trial"]:
            self._attempt("trial", self._try_restore)
        if self.request["keep_days"] and self.record["trial_failure"] is None:  # old ones may be all that can be read
            self._attempt("expiry", self._expire)

    @property
    def _time(self) -> str:
        return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(self.request["at"]))

    def _give_up_views(self) -> None:
        if self.keeper.returncode is None:
            self.keeper.communicate()
            del self.restic.environment["ORCHESTRATE_BACKUP"]

    def _expire(self, *options: str) -> dict[str, Any]:
        self._give_up_views()
        self.show("expire")
        limits = f"--limit-upload={self.request['upload_kib']}", f"--limit-download={self.request['download_kib']}"
        expire_backups(
            self.restic, self._time, self.request["keep_days"], self.request["keep_months"], *limits, *options
        )
        return {}

    def _attempt(self, work: str, do: Callable[[], dict[str, Any]]) -> bool:
        failure = None
        try:
            self.record[work] = {"node": self.request["node"], **do()}
        except Exception as error:  # noqa: BLE001 - nobody listens, so the record has to tell of every error
            failure = describe_failure(self.request, self._explained(error), self.state["stage"])
            failure["at"] = max(failure["at"], self.request["at"])  # the caller's clock may be ahead
        stored = stored_record(self.request)  # a second caller may have noted an attempt meanwhile
        self.record.update(
            {f"{work}_failure": failure, "serial": max(self.record["serial"], stored.get("serial", 0)) + 1}
        )
        self.record["storing_on"] = ""
        self.state["record"] = self.record  # in memory, so the caller also gets it if the root disk is full
        self.show(self.state["stage"])
        with suppress(OSError):
            keep_record({**self.request, "record": self.record})
        return failure is None

    def _explained(self, error: Exception) -> Exception:
        """Any error may follow from a lost snapshot."""
        if self.keeper.returncode is None and not self._is_view_valid():
            seen = "clients changed more than the snapshot had room for, or it was removed"
            return JobError("snapshot", f"{seen}. To see what takes the room, type: orchestrate room")
        return error

    def _is_view_valid(self) -> bool:
        quiet: dict[str, Any] = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.DEVNULL)
        return not any(subprocess.call(argv, **quiet) for argv in self.request["validity_checks"])

    def _back_up(self) -> dict[str, Any]:
        self._gather_settings()
        self.restic.run("open", "unlock")  # only those whose restic has died
        self.restic.omit_device_numbers()
        snapshots = self.restic.snapshots()
        totals, sizes = {"files": 0, "bytes": 0, "read_files": 0, "added_bytes": 0}, {}
        for name, view in self.views.items():
            if not own_entries(view):
                continue
            earlier = [one["id"] for one in snapshots if one.get("mount") == name]
            options = [f"--exclude={literal_pattern(str(view / one))}" for one in LEFT_OUT]
            options += [f"--parent={one}" for one in earlier[-1:]]
            skips_scan = bool(earlier) and self.restic.version() >= FIRST_RESTIC_WITH_NO_SCAN
            expected = used_bytes(view) if skips_scan else 0
            summary = self._snapshot(view, [f"mount={name}"], *options, expected_bytes=expected)
            self.ids[name], sizes[name] = (
                summary["snapshot_id"],
                min(summary["total_bytes_processed"], used_bytes(view)),
            )
            totals["files"] += summary["total_files_processed"]
            totals["bytes"] += sizes[name]
            totals["read_files"] += summary["files_new"] + summary["files_changed"]
            totals["added_bytes"] += summary["data_added"]
        if not self._is_view_valid():
            raise JobError("snapshot", "the snapshot is not valid")
        self.restic.require_owner(self.request["pair"])  # a first backup takes days, and shows no mark until its end
        tags = [f"pair={self.request['pair']}", f"files={totals['files']}"]
        tags += [f"bytes.{name}={size}" for name, size in sizes.items()]
        self.ids[""] = self._snapshot(self.settings, tags, "--force")["snapshot_id"]
        disk = self.restic.disk_id()
        if disk:
            times = {one["id"]: one["at"] for one in self.record["disks"]}
            times[disk] = self.request["at"]
            self.record["disks"] = [{"id": one, "at": at} for one, at in times.items()]
        return {"at": self.request["at"], **totals, "left_out": len(self.left_out), "examples": self._name_left_out()}

    def _name_left_out(self) -> list[dict[str, str]]:
        """The first paths, as they are on a node that serves. Those that could not be read come first."""
        named = []
        for path, why in sorted(self.left_out.items(), key=lambda one: (one[1] == TOO_LONG, one[0]))[:NAMED_FILES]:
            name, view = next((name, view) for name, view in self.views.items() if view in (path, *path.parents))
            shown = str(self.request["mounts"][name] / path.relative_to(view))
            named.append({"path": shorten(shown, 160), "why": shorten(why, 80)})
        return named

    def _gather_settings(self) -> None:
        source = self.views[self.request["first"]] / STATE_FOLDER
        files = {name: unpack(text) for name, text in self.request["files"].items()}
        for name in (*IDENTITY_FILES, *(() if self.request["with_ctdb"] else DATABASES)):
            if (source / name).is_file():
                files[f"identity/{name}"] = (source / name).read_bytes()
        tops = {name: rights_of(view) for name, view in self.views.items()}
        files["manifest.json"] = json.dumps(
            {"format": MANIFEST_FORMAT, "first": self.request["first"], "place": self.state["place"], "tops": tops}
        ).encode()
        for name, data in files.items():
            replace_file(self.settings / name, data)

    def _snapshot(self, folder: Path, tags: list[str], *options: str, expected_bytes: int = 0) -> dict[str, Any]:
        """Store a folder as a snapshot of restic, and return restic's summary. The tree begins inside the folder, so
        that it can be restored to any place.

        With `expected_bytes`, restic does not walk through all files a second time only to know their size."""
        summary: dict[str, Any] = {}
        at = self.request["at"]

        def hear(message: dict[str, Any]) -> None:
            if message.get("message_type") == "summary":
                summary.update(message)
            elif folder != self.settings:
                done = message.get("bytes_done", 0)
                self.show("backup", done, max(done, expected_bytes or message.get("total_bytes", 0)))

        unreadable: set[str] = set()

        def tolerates(path: str, why: str) -> bool:
            if why != TOO_LONG and _is_folder(_path_in(folder, path)):
                return False  # restic reports one error, however much is in it
            if why != TOO_LONG and len(unreadable) <= MOST_UNREADABLE:
                unreadable.add(path)
            return folder != self.settings and len(unreadable) <= MOST_UNREADABLE

        self.show("backup")
        words = [f"--tag={one}" for one in (TAG, f"time={self._time}", *tags)]
        words += [f"--host={self.request['cluster']}", time.strftime("--time=%Y-%m-%d %H:%M:%S", time.localtime(at))]
        words += [f"--limit-upload={self.request['upload_kib']}", "--one-file-system", *options]
        words += ["--no-scan"] if expected_bytes else []
        said = self.restic.run(
            "backup", "backup", "--json", *words, ".", folder=str(folder), hear=hear, tolerates=tolerates
        )
        for path, why in said.tolerated.items():
            self.left_out[_path_in(folder, path)] = why
        return summary

    def _try_restore(self) -> dict[str, Any]:
        """The repository is also checked if the samples fail, and its damage is the graver finding."""
        number = (self.record["trial"] or {}).get("number", 0)
        try:
            count = self._try_samples(number)
        except (JobError, OSError) as error:
            raise self._explained(error) from None
        finally:
            self._give_up_views()
            self._check_repository(number)
        return {"at": time.time(), "files": count, "number": number + 1}

    def _try_samples(self, seed: int) -> int:
        count, target = 0, Path(self.request["cache"], "trial")
        for name, view in self.views.items():
            if name in self.ids:
                sample = choose_sample(view, seed, self.left_out)
                count += self._restore_and_compare(self.ids[name], view, sample, target)
        settings = [one.relative_to(self.settings) for one in self.settings.rglob("*") if one.is_file()]
        self._restore_and_compare(self.ids[""], self.settings, settings, self.folder / "trial")
        return count

    def _restore_and_compare(self, snapshot: str, original: Path, files: list[Path], target: Path) -> int:
        self.show("sample")
        remove(target)
        target.mkdir(0o700, parents=True)
        try:
            if files:
                unfit = {one for one in _with_folders(files) if not can_hold_attributes(target, original / one)}
                listed = {re.sub("[\ud800-\udfff]", "\ufffd", f"/{one}") for one in unfit}
                words = [f"--include=/{literal_pattern(str(one))}" for one in files]
                words += [f"--limit-download={self.request['download_kib']}", "--target", str(target)]
                self.restic.run(
                    "sample", "restore", snapshot, *words, tolerates=lambda path, why: path in listed and why in NO_ROOM
                )
                compare_restored(original, target, files, unfit)
        finally:
            remove(target)
        return len(files)

    def _check_repository(self, number: int) -> None:
        """Run `restic check`, at first without the lock. The lock would keep the owner's restic out for hours, and the
        lock of a node that has just died would block it. A concurrent prune looks like damage, so a new failure counts
        only if a check with the lock fails too."""
        self.show("check")
        for left in Path(self.request["cache"], "restic").glob("restic-check-cache-*"):
            remove(left)
        words = ["check", f"--limit-download={self.request['download_kib']}"]
        if self.request["part"]:
            packs = self.restic.run("check", "--no-lock", "list", "packs").lines
            part = smaller_part(self.request["part"], number, packs * PACK_BYTES, self.request["most_read_bytes"])
            words.append(f"--read-data-subset={part}")
        try:
            self.restic.run("check", "--no-lock", *words)
        except JobError:
            if (self.record["trial_failure"] or {}).get("stage") == "check":
                raise
            self.restic.run("check", *words)


def smaller_part(part: str, number: int, stored_bytes: int, most_bytes: int) -> str:
    """Return `part`, such as "3/50", or a smaller one if it has more than `most_bytes`. `number`: of the trial."""
    parts = min(math.ceil(stored_bytes / most_bytes), MOST_PARTS) if most_bytes else 0
    return f"{number % parts + 1}/{parts}" if parts > int(part.partition("/")[2]) else part


def _path_in(folder: Path, named: str) -> Path:
    """restic names some files by their place here, and some by that in its tree."""
    return Path(named) if f"{named}/".startswith(f"{folder}/") else folder / named.lstrip("/")


def _is_folder(path: Path) -> bool:
    return os.path.isdir(path) and not os.path.islink(path)  # noqa: PTH112, PTH114 - these survive an I/O error


def choose_sample(top: Path, seed: int, left_out: Container[Path] = ()) -> list[Path]:
    """Choose the files for a trial restore. Random walks find them, because listing all files can take hours.
    `left_out`: what the backup lacks."""
    chooser, chosen = random.Random(seed), {}  # noqa: S311 - a sample, no secret

    def usable(paths: Iterable[Path]) -> list[Path]:
        return sorted(one for one in paths if one not in left_out and len(bytes(one)) <= LONGEST_SAMPLE_PATH_BYTES)

    listed = {top: usable(own_entries(top))}
    for _ in range(SAMPLE_WALKS):
        path = top
        while stat.S_ISDIR(path.lstat().st_mode):
            if path not in listed:
                listed[path] = usable(path.iterdir())
            if not listed[path]:
                break
            path = chooser.choice(listed[path])
        found = path.lstat()
        if stat.S_ISREG(found.st_mode) and found.st_size <= LARGEST_SAMPLE_BYTES:
            chosen[path.relative_to(top)] = found.st_size
        if len(chosen) >= SAMPLE_FILES or sum(chosen.values()) >= SAMPLE_BYTES:
            break
    return sorted(chosen)


def _with_folders(files: list[Path]) -> list[Path]:
    return sorted({*files, *(folder for one in files for folder in one.parents)} - {Path()})


def compare_restored(original: Path, restored: Path, files: list[Path], unfit: Container[Path] = ()) -> None:
    """Raise JobError if one of these restored files, or a folder above it, is missing or differs from its original.
    `unfit`: those whose extended attributes are too large for the disk of `restored`."""
    for name in _with_folders(files):
        ours, theirs = original / name, restored / name
        if not os.path.lexists(theirs):
            raise JobError("compare", f"{name} was not restored")
        wanted, found = rights_of(ours), rights_of(theirs)
        differing = [key for key in wanted if wanted[key] != found[key] and (key != "attributes" or name not in unfit)]
        if name in files and not filecmp.cmp(ours, theirs, shallow=False):
            differing.append("content")
        if differing:
            raise JobError("compare", f"{name} differs in its {' and '.join(differing)}")
