"""Hands what happens in the flusher's file system to the spool, the mounts' flushers and the keeper."""

from __future__ import annotations

import os
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from orchestrator.subjects.flusher.on_node import reports, settings
from orchestrator.subjects.flusher.on_node.flushing import Change, MountFlusher
from orchestrator.subjects.flusher.on_node.fuse import Release
from orchestrator.subjects.flusher.on_node.keeper import Keeper

MOST_SPOOLED_BYTES = 16 << 20
"""The spool is in memory. Its reader frees what it has read."""
INDENT = b"  "
"""Samba writes it before each line of a message, and not before the line with the time."""


@dataclass
class _Process:
    """`opened_at`, `writes_to`: see `Change`. `handle`: of its newest descriptor for the log.
    `flushed`: its last report, if that has waited for a flush. `was_spooled`: of its last report."""

    opened_at: float
    writes_to: str | None = None
    handle: int | None = None
    flushed: reports.Report | None = None
    was_spooled: bool = False


class ReportListener:
    """Its methods run in the one thread that reads the requests, so they never wait."""

    def __init__(self, keeper: Keeper, flushers: Sequence[MountFlusher]) -> None:
        self._keeper, self._began_at = keeper, time.time()
        self._flushers = sorted(flushers, key=lambda one: len(one.mount), reverse=True)
        self._processes: dict[int, _Process] = {}

    def looked_up(self, pid: int, name: str, release: Release) -> None:
        """A process asks for a name that does not exist."""
        if name == settings.HOOK_FILE.name:
            _release_after(self._keeper.check_loader, pid, release)
        else:
            release()

    def opened(self, pid: int, handle: int) -> None:
        """A process has opened the log."""
        self._process(pid).handle = handle
        if pid in self._keeper.silent_since:
            self._keeper.wake.set()

    def closed(self, pid: int, handle: int, release: Release) -> None:
        """Samba opens a log anew before it closes the old descriptor."""
        if self._process(pid).handle not in (None, handle):
            release()
        else:
            del self._processes[pid]
            _release_after(self._keeper.check_closer, pid, release)

    def written(self, pid: int, data: bytes, release: Release) -> None:
        """An smbd reports what it has done for a client."""
        report = reports.parse_report(os.fsdecode(data))
        process = self._process(pid)
        if report is None:
            if process.was_spooled and data.startswith(INDENT):
                _spool(f"{reports.CONTINUED}{pid}|".encode() + data.removeprefix(INDENT))
            release()
            return
        process.was_spooled = self._keeper.settings.audits and report.operation in reports.AUDITED_OPERATIONS
        if process.was_spooled:
            _spool(data)
        if report.access & reports.RIGHT_TO_SET_ACL:
            process.opened_at = time.time()
        if report.operation == "create_file":
            process.writes_to = report.rest if report.access & reports.RIGHT_TO_WRITE else None
        before, process.flushed = process.flushed, None
        flusher = self._flusher_of(report)
        is_done = before is not None and reports.completes(before, report)
        has_safe_names = flusher is not None and flusher.has_dirsync and not flusher.has_cache
        if flusher is None or is_done or not reports.needs_flush(report, has_dirsync=has_safe_names):
            release()
        else:
            process.flushed = report
            flusher.waiting.put(Change(report, process.opened_at, process.writes_to, release))

    def _process(self, pid: int) -> _Process:
        if pid not in self._processes:
            self._processes[pid] = _Process(self._began_at)
        return self._processes[pid]

    def _flusher_of(self, report: reports.Report) -> MountFlusher | None:
        """The line of a symbolic link begins with the link's contents."""
        path = "/" + report.rest.rpartition("|/")[2] if report.operation == "symlinkat" else report.rest
        found = (one for one in self._flushers if path.startswith(one.mount))
        return next((one for one in found if path[len(one.mount) :][:1] in ("", "/", "|", " ", ":")), None)


def _spool(data: bytes) -> None:
    spool = os.open(settings.SPOOL_FILE, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
    try:
        if os.fstat(spool).st_blocks * 512 < MOST_SPOOLED_BYTES:
            os.write(spool, data.rstrip(b"\n") + b"\n")
    finally:
        os.close(spool)


def _release_after(check: Callable[[int], None], pid: int, release: Release) -> None:
    def run() -> None:
        check(pid)
        release()

    threading.Thread(target=run, daemon=True).start()
