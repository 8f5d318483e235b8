"""The job that stores a snapshot's files, and then tries a restore. Its result goes into the node's record."""

from __future__ import annotations

import filecmp
import json
import os
import random
import stat
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from orchestrator.abilities.backup.on_node.failure import JobError, describe_failure
from orchestrator.abilities.backup.on_node.files import (
    DATABASES,
    IDENTITY_FILES,
    LEFT_OUT,
    STATE_FOLDER,
    own_entries,
    remove,
    replace_file,
    rights_of,
    unpack,
    used_bytes,
)
from orchestrator.abilities.backup.on_node.job import Job
from orchestrator.abilities.backup.on_node.record import keep_record, stored_record
from orchestrator.abilities.backup.on_node.restic import MANIFEST_FORMAT, TAG, literal_pattern

SAMPLE_FILES, SAMPLE_WALKS, LARGEST_SAMPLE_BYTES, SAMPLE_BYTES = 30, 300, 64 << 20, 256 << 20
VIEW_SECONDS = 120
FIRST_RESTIC_WITH_NO_SCAN = (0, 15)


class Backup(Job):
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

    def run(self) -> None:
        """Wait until the views are valid, back them up, and try a restore if the request asks for one."""
        deadline = time.monotonic() + VIEW_SECONDS
        while not self._is_view_valid():
            if time.monotonic() > deadline:
                return  # the caller has given way, so this counts as an interruption
            time.sleep(1)  # until the caller has left the views to the keeper
        if self._attempt("backup", self._back_up) and self.request["trial"] and self.record["backup"]["files"]:
            self._attempt("trial", self._try_restore)

    def _attempt(self, work: str, do: Callable[[], dict[str, Any]]) -> bool:
        failure = None
        try:
            self.record[work] = {"node": self.request["node"], **do()}
        except Exception as error:  # noqa: BLE001 - nobody listens, so the record has to tell of every error
            has_lost_view = self.keeper.returncode is None and not self._is_view_valid()
            lost = JobError("snapshot", "clients changed more than the snapshot had room for, or it was removed")
            failure = describe_failure(self.request, lost if has_lost_view else error, self.state["stage"])
            failure["at"] = max(failure["at"], self.request["at"])  # the caller's clock may be ahead
        stored = stored_record(self.request)  # a second caller may have noted an attempt meanwhile
        self.record.update(
            {f"{work}_failure": failure, "serial": max(self.record["serial"], stored.get("serial", 0)) + 1}
        )
        keep_record({**self.request, "record": self.record})
        return failure is None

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
        return {"at": self.request["at"], **totals}

    def _gather_settings(self) -> None:
        source = self.views[self.request["first"]] / STATE_FOLDER
        files = {name: unpack(text) for name, text in self.request["files"].items()}
        for name in (*IDENTITY_FILES, *(() if self.request["with_ctdb"] else DATABASES)):
            if (source / name).is_file():
                files[f"identity/{name}"] = (source / name).read_bytes()
        tops = {name: rights_of(view) for name, view in self.views.items()}
        files["manifest.json"] = json.dumps(
            {"format": MANIFEST_FORMAT, "first": self.request["first"], "tops": tops}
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

        self.show("backup")
        words = [f"--tag={one}" for one in (TAG, time.strftime("time=%Y-%m-%dT%H:%M:%SZ", time.gmtime(at)), *tags)]
        words += [f"--host={self.request['cluster']}", time.strftime("--time=%Y-%m-%d %H:%M:%S", time.localtime(at))]
        words += [f"--limit-upload={self.request['upload_kib']}", "--one-file-system", *options]
        words += ["--no-scan"] if expected_bytes else []
        self.restic.run("backup", "backup", "--json", *words, ".", folder=str(folder), hear=hear)
        return summary

    def _try_restore(self) -> dict[str, Any]:
        number, count = (self.record["trial"] or {}).get("number", 0), 0
        target = Path(self.request["cache"], "trial")
        for name, view in self.views.items():
            if name in self.ids:
                count += self._restore_and_compare(self.ids[name], view, choose_sample(view, number), target)
        settings = [one.relative_to(self.settings) for one in self.settings.rglob("*") if one.is_file()]
        self._restore_and_compare(self.ids[""], self.settings, settings, self.folder / "trial")
        self.keeper.communicate()
        del self.restic.environment["ORCHESTRATE_BACKUP"]
        self._check_repository()
        return {"at": time.time(), "files": count, "number": number + 1}

    def _restore_and_compare(self, snapshot: str, original: Path, files: list[Path], target: Path) -> int:
        self.show("sample")
        remove(target)
        target.mkdir(0o700, parents=True)
        try:
            if files:
                patterns = (f"--include=/{literal_pattern(str(one))}" for one in files)
                self.restic.run("sample", "restore", snapshot, "--target", str(target), *patterns)
                compare_restored(original, target, files)
        finally:
            remove(target)
        return len(files)

    def _check_repository(self) -> None:
        """Run `restic check`, at first without the lock. The lock would keep the owner's restic out for hours, and the
        lock of a node that has just died would block it. A concurrent prune looks like damage, so a failure counts only
        if a check with the lock fails too."""
        self.show("check")
        for left in Path(self.request["cache"], "restic").glob("restic-check-cache-*"):
            remove(left)
        words = ["check", *([f"--read-data-subset={self.request['part']}"] if self.request["part"] else [])]
        try:
            self.restic.run("check", "--no-lock", *words)
        except JobError:
            self.restic.run("check", *words)


def choose_sample(top: Path, seed: int) -> list[Path]:
    """Choose the files for a trial restore. Random walks find them, because listing all files can take hours."""
    chooser, chosen = random.Random(seed), {}  # noqa: S311 - a sample, no secret
    listed = {top: sorted(own_entries(top))}
    for _ in range(SAMPLE_WALKS):
        path = top
        while stat.S_ISDIR(path.lstat().st_mode):
            if path not in listed:
                listed[path] = sorted(path.iterdir())
            if not listed[path]:
                break
            path = chooser.choice(listed[path])
        found = path.lstat()
        if stat.S_ISREG(found.st_mode) and found.st_size <= LARGEST_SAMPLE_BYTES:
            chosen[path.relative_to(top)] = found.st_size
        if len(chosen) >= SAMPLE_FILES or sum(chosen.values()) >= SAMPLE_BYTES:
            break
    return sorted(chosen)


def compare_restored(original: Path, restored: Path, files: list[Path]) -> None:
    """Raise JobError if one of these restored files, or a folder above it, is missing or differs from its original."""
    for name in sorted({*files, *(folder for one in files for folder in one.parents)} - {Path()}):
        ours, theirs = original / name, restored / name
        if not os.path.lexists(theirs):
            raise JobError("compare", f"{name} was not restored")
        wanted, found = rights_of(ours), rights_of(theirs)
        differing = [key for key in wanted if wanted[key] != found[key]]
        if name in files and not filecmp.cmp(ours, theirs, shallow=False):
            differing.append("content")
        if differing:
            raise JobError("compare", f"{name} differs in its {' and '.join(differing)}")
