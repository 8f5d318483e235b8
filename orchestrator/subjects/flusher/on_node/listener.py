"""Hands what happens in the flusher's file system to the spool, the mounts' flushers and the keeper."""

from __future__ import annotations

import os
import queue
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from orchestrator.subjects.flusher.on_node import reports, settings
from orchestrator.subjects.flusher.on_node.flushing import Change, MountFlusher
from orchestrator.subjects.flusher.on_node.fuse import Release
from orchestrator.subjects.flusher.on_node.keeper import Keeper
from orchestrator.subjects.flusher.on_node.spool import SpoolWriter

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
        self._spool, self._threads = SpoolWriter(), _Threads()

    def looked_up(self, pid: int, name: str, release: Release) -> None:
        """A process asks for a name that does not exist."""
        if name == settings.HOOK_FILE.name:
            self._release_after(self._keeper.check_loader, pid, release)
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
            self._release_after(self._keeper.check_closer, pid, release)

    def written(self, pid: int, data: bytes, release: Release) -> None:
        """An smbd reports what it has done for a client."""
        if reports.is_open_for_reading(data):
            release()
            self._note_reading(self._process(pid), data)
        else:
            self._hear_report(pid, data, release)

    def _note_reading(self, process: _Process, data: bytes) -> None:
        process.writes_to, process.flushed, process.was_spooled = None, None, self._keeper.settings.audits
        if process.was_spooled:
            self._spool.hold(data)

    def _hear_report(self, pid: int, data: bytes, release: Release) -> None:
        report = reports.parse_report(os.fsdecode(data))
        process = self._process(pid)
        if report is None:
            if process.was_spooled and data.startswith(INDENT):
                self._spool.append(f"{reports.CONTINUED}{pid}|".encode() + data.removeprefix(INDENT))
            release()
            return
        process.was_spooled = self._keeper.settings.audits and report.operation in reports.AUDITED_OPERATIONS
        if process.was_spooled:
            self._spool.append(data)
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

    def _release_after(self, check: Callable[[int], None], pid: int, release: Release) -> None:
        def run() -> None:
            check(pid)
            release()

        self._threads.start(run)


class _Threads:
    """Starts each job at once, in a thread that is used again. Unlike in a ThreadPoolExecutor, an exception ends that
    thread, and so the flusher."""

    def __init__(self) -> None:
        self._jobs: queue.SimpleQueue[Callable[[], None]] = queue.SimpleQueue()
        self._idle = threading.Semaphore(0)

    def start(self, job: Callable[[], None]) -> None:
        self._jobs.put(job)
        if not self._idle.acquire(blocking=False):
            threading.Thread(target=self._work, daemon=True).start()

    def _work(self) -> None:
        while True:
            self._jobs.get()()
            self._idle.release()
