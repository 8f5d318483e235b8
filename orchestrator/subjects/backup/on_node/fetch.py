"""Restores a snapshot of restic in batches, because restic keeps about 2 KiB in memory for each file that it fetches."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from orchestrator.subjects.backup.on_node.files import used_bytes
from orchestrator.subjects.backup.on_node.restic import TOO_LONG, Restic, literal_pattern

LEAST_BATCH_FILES, MOST_BATCHES, MOST_PATTERNS = 25_000, 50, 1000
MOST_PATTERN_BYTES = 500_000
"""Linux allows a program 2 MiB of arguments."""
BASE_MEMORY_BYTES, MEMORY_BYTES_PER_FILE, MEMORY_BYTES_PER_MIB = 384 << 20, 400, 100
"""restic's index has an entry for each file and for each MiB, and its last pass keeps each path."""
FIRST_RESTIC_WITH_HOLES, FIRST_RESTIC_WITH_PROGRESS, FIRST_RESTIC_THAT_GOES_ON = (0, 15), (0, 16), (0, 17)


class Batch(NamedTuple):
    """What one run of restic fetches. No `patterns`: everything. `size`: the bytes that no earlier batch has."""

    patterns: Sequence[str]
    size: int


class _Folder:
    """A folder whose listing has not ended. It counts only what no batch has yet."""

    def __init__(self, path: str) -> None:
        self.path, self.files, self.size = path, 1, 0
        self.waiting: list[_Folder] = []
        self.waiting_files = self.waiting_characters = 0

    def take_waiting(self) -> list[_Folder]:
        taken, self.waiting, self.waiting_files, self.waiting_characters = self.waiting, [], 0, 0
        return taken

    def count_waiting_as_own(self) -> None:
        for one in self.take_waiting():
            self.files, self.size = self.files + one.files, self.size + one.size


class FolderBatches:
    """Divides the entries of `restic ls` into batches of whole folders. What is left needs a last pass.

    The files that lie directly in one folder stay together, because restic holds a folder's listing in memory anyway."""

    def __init__(self, files: int) -> None:
        """`files`: of the whole backup. Each run loads the index, so a large backup gets larger batches."""
        self.limit = max(LEAST_BATCH_FILES, files // MOST_BATCHES)
        self.listed_files = self.listed_bytes = 0
        self._batches: list[Batch] = []
        self._open = [_Folder("")]

    def add(self, entry: dict[str, Any]) -> None:
        """Take the next entry of the listing."""
        self.listed_files += 1
        while not entry["path"].startswith(f"{self._open[-1].path}/"):
            self._close_folder()
        if entry["type"] == "dir":
            self._open.append(_Folder(entry["path"]))
        else:
            self._open[-1].files += 1
            self._open[-1].size += entry.get("size", 0)
            self.listed_bytes += entry.get("size", 0)

    def finish(self) -> list[Batch]:
        """Return the batches, after the last entry."""
        while len(self._open) > 1:
            self._close_folder()
        return self._batches

    def _close_folder(self) -> None:
        folder = self._open.pop()
        folder.count_waiting_as_own()
        above = self._open[-1]
        above.waiting.append(folder)
        above.waiting_files += folder.files
        above.waiting_characters += len(folder.path)
        if above.waiting_files >= self.limit:
            taken = above.take_waiting()
            self._batches.append(Batch([listed_pattern(one.path) for one in taken], sum(one.size for one in taken)))
        elif len(above.waiting) >= MOST_PATTERNS or 4 * above.waiting_characters >= MOST_PATTERN_BYTES:
            above.count_waiting_as_own()


def listed_pattern(path: str) -> str:
    """The pattern for a path of restic's JSON, which has U+FFFD for each byte that is no UTF-8."""
    return literal_pattern(path).replace("\ufffd", "?")


def limit_memory(restic: Restic, backup: dict[str, Any]) -> None:
    """Make restic collect its garbage before it passes the cap that the manual states."""
    data = MEMORY_BYTES_PER_MIB * (sum(backup["bytes"].values()) >> 20)
    restic.limit_memory(BASE_MEMORY_BYTES + MEMORY_BYTES_PER_FILE * backup["files"] + data)


def fetch_batches(
    restic: Restic,
    snapshot: str,
    batches: Sequence[Batch],
    target: str,
    show: Callable[[int], None],
    *,
    folder: str = "/",
    verifies: bool = False,
) -> dict[str, str]:
    """Restore the batches below `target`, and return the paths that are too long for Linux there, each with that
    reason. `show` gets the bytes that are done. `folder`: restic's working folder. `verifies`: read the files that are
    there already, because a power cut may have left them with the right size and time, but without their data."""
    version, done, left_out = restic.version(), 0, {}
    words = ["--no-lock", "restore", snapshot, "--target", target]
    words += ["--sparse"] * (version >= FIRST_RESTIC_WITH_HOLES) + ["--json"] * (version >= FIRST_RESTIC_WITH_PROGRESS)
    words += ["--overwrite=if-changed"] * (version >= FIRST_RESTIC_THAT_GOES_ON and not verifies)

    def hear(message: dict[str, Any]) -> None:
        show(done + int(batch.size * message.get("percent_done", 1)))

    with _measuring(Path(folder if folder != "/" else target), show, is_needed=version < FIRST_RESTIC_WITH_PROGRESS):
        for batch in batches:
            patterns = (f"--include={one}" for one in batch.patterns)
            said = restic.run(
                "restore", *words, *patterns, folder=folder, hear=hear, tolerates=lambda _, why: why == TOO_LONG
            )
            left_out.update(said.tolerated)
            done += batch.size
    return left_out


@contextmanager
def _measuring(place: Path, show: Callable[[int], None], *, is_needed: bool) -> Iterator[None]:
    """Show the growth of the file system, for a restic that reports no progress."""
    ended, before = threading.Event(), used_bytes(place)

    def measure() -> None:
        while is_needed and not ended.wait(2):
            show(max(used_bytes(place) - before, 0))

    thread = threading.Thread(target=measure)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()
