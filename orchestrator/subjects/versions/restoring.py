"""What each restore on a node needs: its lock, its progress, and a watch of the pool's room."""

from __future__ import annotations

import fcntl
import resource
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from attrs import Factory, asdict, define

from orchestrator.subjects.versions import places
from orchestrator.subjects.versions.answers import NodeError, say
from orchestrator.subjects.versions.copy_back import SPARE_BYTES, Changes
from orchestrator.subjects.versions.node_tools import run, unwritten_bytes
from orchestrator.subjects.versions.store import ThinVolume, VersionStore
from states.subjects.versions.room import MIB, PoolLevel

ASK_POOL_BYTES = 2 * MIB
NAME_BYTES = 64 << 10
"""So much of the pool may go for a new name."""
RESERVE_BYTES = 8 * MIB
"""A restore stays so far from the limit at which the guard would delete its version."""
PROGRESS_SECONDS = 2.0
DEEPEST_FOLDER = 2048


@define
class PoolWatch:
    """Ends a restore before the pool is full, and first gives the pool back what the restore has freed."""

    store: VersionStore
    mount: str
    _trim_below_bytes: int | None = None
    _unasked_bytes: int = ASK_POOL_BYTES
    _freed_bytes: int = 0
    _has_plenty: bool = False
    _lock: threading.Lock = Factory(threading.Lock)

    def after_freeing(self, count: int) -> None:
        """See RoomWatch."""
        with self._lock:
            self._freed_bytes += count

    def has_plenty(self, count: int) -> bool:
        """See RoomWatch."""
        if count > SPARE_BYTES:
            return _has_enough(self.store.read_volume(), count)
        self.before_writing(0)
        return self._has_plenty

    def before_writing(self, count: int) -> None:
        """See RoomWatch."""
        with self._lock:
            self._require_room(count)

    def _require_room(self, count: int) -> None:
        """Trimming takes a little room before it gives any, so it is not left to the last moment."""
        self._unasked_bytes += count or NAME_BYTES
        if self._unasked_bytes < ASK_POOL_BYTES:
            return
        self._unasked_bytes, spare = 0, self._spare_bytes()
        if self._trim_below_bytes is None:
            self._trim_below_bytes = max(spare // 2, 0)
        if spare - unwritten_bytes() > self._trim_below_bytes:
            return
        run("sync", "-f", self.mount)
        if self._spare_bytes() <= self._trim_below_bytes and self._freed_bytes >= ASK_POOL_BYTES:
            run("fstrim", "--minimum", "1M", self.mount)
            self._freed_bytes = 0
        if (spare := self._spare_bytes()) <= 0:
            self._unasked_bytes = ASK_POOL_BYTES  # so that the other threads end, too
            raise NodeError("its pool has no room for the rest")
        self._trim_below_bytes = spare // 2

    def _spare_bytes(self) -> int:
        volume = self.store.read_volume()
        self._has_plenty = _has_enough(volume, 0)
        if volume is None or volume.use.room() is PoolLevel.LAST:
            return 0
        return volume.use.bytes_above(PoolLevel.LAST) - RESERVE_BYTES


def _has_enough(volume: ThinVolume | None, count: int) -> bool:
    return volume is not None and volume.use.room(unwritten_bytes() + count + SPARE_BYTES) is PoolLevel.ENOUGH


def changes_to_json(changes: Changes) -> dict[str, object]:
    """Return the form in which a command gets them."""
    return {**asdict(changes), "counts": dict(changes.counts)}


@contextmanager
def restoring(at: int) -> Iterator[Callable[[Changes], None]]:
    """Keep the guard from deleting a version, and yield the function that reports progress."""
    said_at = [time.monotonic()]

    def on_progress(changes: Changes) -> None:
        if time.monotonic() - said_at[0] > PROGRESS_SECONDS:
            said_at[0] = time.monotonic()
            say(seen=changes.seen, written_bytes=changes.written_bytes)

    sys.setrecursionlimit(12 * DEEPEST_FOLDER)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with places.RESTORING_FILE.open("a") as note:
        _lock_for_restore(note.fileno())
        note.truncate(0)
        print(at, file=note, flush=True)
        yield on_progress


def _lock_for_restore(note: int) -> None:
    """Take the restore lock, or raise NodeError. This tries several times, because the guard takes the lock for an
    instant to learn whether it is held."""
    for _ in range(20):
        try:
            fcntl.flock(note, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            time.sleep(0.05)  # between two tries, because flock has no time limit
        else:
            return
    raise NodeError("another restore is running there")
