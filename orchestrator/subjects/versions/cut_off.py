"""Finds the documents that a failed save has cut off, as in a full share. A part of a node's guard."""

from __future__ import annotations

import os
import time
from collections import deque
from collections.abc import Sequence
from pathlib import Path

from attrs import Factory, define

from orchestrator.subjects.audit.events import FileEvent
from orchestrator.subjects.placing.on_node import opened
from orchestrator.subjects.versions import places
from orchestrator.subjects.versions.background import BackgroundWork
from orchestrator.subjects.versions.copy_back import folder_at, status_of
from orchestrator.subjects.versions.covers import FOLDER
from orchestrator.subjects.versions.node_tools import mount_points
from orchestrator.subjects.versions.settings import GuardSettings
from states.subjects.versions.problems import CutOffFile
from states.subjects.versions.room import DAY_SECONDS

SETTLE_SECONDS = 3
"""A program that gives a save up may delete its file, or write it again."""
SAVE_SECONDS, LONGEST_SECONDS, MOST_FILES = 60, 7 * DAY_SECONDS, 100


def _status(top: Path | str, names: Sequence[str]) -> os.stat_result | None:
    with opened(str(top), FOLDER) as start, folder_at(start, names[:-1]) as folder:
        return status_of(folder, names[-1])


@define
class CutOffWatch:
    """It works in a thread, because a mount can hang. `files`: those that nobody has saved, restored or deleted since."""

    settings: GuardSettings
    work: BackgroundWork = Factory(lambda: BackgroundWork(60))
    files: Sequence[CutOffFile] = ()
    _failures: dict[str, FileEvent] = Factory(dict)
    _sizes: dict[FileEvent, int] = Factory(dict)

    def turn(self, failed: deque[FileEvent], versions: Sequence[int]) -> None:
        """Call this every few seconds. It takes the events out of `failed`."""
        if failed or self._failures:
            self.work.start(lambda: self._look(failed, versions))

    def _look(self, failed: deque[FileEvent], versions: Sequence[int]) -> None:
        self._failures |= {one.path: one for one in (failed.popleft() for _ in range(len(failed)))}
        settled = [one for one in self._failures.values() if abs(time.time() - one.at) > SETTLE_SECONDS]
        found = {one: self._cut_off_by(one, versions) for one in settled}
        self.files = [one for one in found.values() if one][:MOST_FILES]
        self._failures = {path: one for path, one in self._failures.items() if found.get(one, True)}
        self._sizes = {one: size for one, size in self._sizes.items() if found.get(one)}

    def _cut_off_by(self, failure: FileEvent, versions: Sequence[int]) -> CutOffFile | None:
        """A new file that did not fit has lost nothing."""
        name, *names = failure.path.split("/")
        top = next(one.real_path for one in self.settings.mounts if one.name == name)
        if (
            top not in mount_points()
            or time.time() - failure.at > LONGEST_SECONDS
            or (now := _status(top, names)) is None
        ):
            return None
        if abs(now.st_mtime - failure.at) > SAVE_SECONDS or self._sizes.setdefault(failure, now.st_size) != now.st_size:
            return None
        for at in sorted((one for one in versions if one < failure.at), reverse=True):
            was = _status(places.whole_version(name, at), names)
            if was is not None:
                return None if was.st_mtime_ns == now.st_mtime_ns else CutOffFile(failure.path, failure.client.user)
        return None
