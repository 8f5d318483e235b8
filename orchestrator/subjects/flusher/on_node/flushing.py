"""Makes each reported change wait for a flush. Changes that wait together share one."""

from __future__ import annotations

import queue
import stat
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from orchestrator.subjects.flusher.on_node import journals
from orchestrator.subjects.flusher.on_node.fuse import Release
from orchestrator.subjects.flusher.on_node.reports import FSYNC, NAME_OPERATIONS, Report


class Change(NamedTuple):
    """`opened_at`: when its smbd last opened a file with the right to set an ACL. `writes_to`: the file that this smbd has
    opened last, if that was for writing."""

    report: Report
    opened_at: float
    writes_to: str | None
    release: Release


class MountFlusher:
    """For one mount. `has_dirsync`: it flushes names by itself. `has_cache`: see `reports.FSYNC`."""

    def __init__(self, mount: str, journal: journals.Journal, *, has_dirsync: bool, has_cache: bool) -> None:
        self.mount, self.journal, self.has_dirsync, self.has_cache = mount, journal, has_dirsync, has_cache
        self.waiting: queue.SimpleQueue[Change] = queue.SimpleQueue()

    def run(self) -> None:
        """Flush for ever."""
        while True:
            unsafe = []
            for change in (self.waiting.get(), *[self.waiting.get() for _ in range(self.waiting.qsize())]):
                if self._needs_no_flush(change):
                    change.release()
                else:
                    unsafe.append(change)
            try:
                self._flush([one.report for one in unsafe])
            except OSError as error:  # Samba ignores a failed write to its log. The file system refuses its next change
                print(f"{self.mount} cannot be flushed: {error}", file=sys.stderr)
            for change in unsafe:
                change.release()

    def _needs_no_flush(self, change: Change) -> bool:
        """What only the file itself can tell."""
        report = change.report
        if report.disposition == "open_if":  # a new file is empty
            return bool(_size_of_file(report.path))
        if report.operation == "fntimes":  # the close flushes a file's times
            return report.path == change.writes_to and _size_of_file(report.path) is not None
        # A client needs an open file to set an ACL. A younger file is being created, and `dirsync` has flushed its name.
        is_acl = report.operation == "fset_nt_acl"
        return is_acl and self.has_dirsync and not self.has_cache and journals.born_at(report.path) > change.opened_at

    def _flush(self, reports: Sequence[Report]) -> None:
        committed = (FSYNC, *NAME_OPERATIONS * self.has_dirsync)
        uncommitted = {one.path for one in reports if one.operation not in committed}
        try:
            if self.has_dirsync:
                for path in uncommitted:
                    journals.flush_inode(self.mount, path)
            elif uncommitted:
                self.journal.flush()
            if reports and (self.has_cache or not uncommitted):
                self.journal.flush()
        except OSError:  # the volume is full, or the name is that of a stream or has changed meanwhile
            journals.flush_file_system(self.mount)


def _size_of_file(path: str) -> int | None:
    """None for a folder, or a name that has gone."""
    try:
        found = Path(path).lstat()
    except OSError:
        return None
    return found.st_size if stat.S_ISREG(found.st_mode) else None
