"""The program that works on a node's own versions: its guard, and its part of each command.

A command gives one word, and a request in JSON. Each line of the answer is JSON, and the last one has the result.
"""

from __future__ import annotations

import fcntl
import json
import os
import resource
import stat
import sys
import threading
import time
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from typing import Any

from attrs import Factory, asdict, define

from orchestrator.abilities.placing.on_node import opened
from orchestrator.abilities.versions import places, writers
from orchestrator.abilities.versions.copy_back import Changes, CopyBack, folder_at, status_of
from orchestrator.abilities.versions.guard import Guard
from orchestrator.abilities.versions.settings import GuardSettings, VersionedMount
from orchestrator.abilities.versions.spelling import other_spelling, similar_paths
from orchestrator.abilities.versions.store import (
    NodeError,
    VersionStore,
    changing_versions,
    mount_points,
    run,
    unwritten_bytes,
    write_lvm_settings,
)
from states.abilities.versions.room import MIB, Room

ASK_POOL_BYTES = 2 * MIB
NAME_BYTES = 64 << 10
"""So much of the pool may go for a new name."""
RESERVE_BYTES = 8 * MIB
"""A restore stays so far from the limit at which the guard would delete its version."""
PROGRESS_SECONDS = 2.0
DEEPEST_FOLDER = 2048
FOLDER = os.O_RDONLY | os.O_DIRECTORY


def say(**words: object) -> None:
    """Print one JSON line of the answer."""
    print(json.dumps(words), flush=True)


@define
class PoolWatch:
    """Ends a restore before the pool is full, and first gives the pool back what the restore has freed."""

    store: VersionStore
    mount: str
    _trim_below_bytes: int | None = None
    _unasked_bytes: int = ASK_POOL_BYTES
    _freed_bytes: int = 0
    _lock: threading.Lock = Factory(threading.Lock)

    def after_freeing(self, count: int) -> None:
        """See RoomWatch."""
        with self._lock:
            self._freed_bytes += count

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
        if volume is None or volume.use.room() is Room.LAST:
            return 0
        return volume.use.bytes_above(Room.LAST) - RESERVE_BYTES


def _check_spelling(tops: Iterable[str], names: list[str]) -> None:
    """Raise NodeError if the path exists with another spelling. The path is not corrected, because both spellings can
    be files."""
    for path in tops:
        with opened(path, FOLDER) as top:
            if spelled := other_spelling(top, names):
                raise NodeError(f"that name is spelled {spelled!r} on the server")


@define
class Commands:
    """The commands that `run_on_node` can call. Each method raises NodeError and OSError."""

    settings: GuardSettings
    store: VersionStore

    def _mount(self, name: str) -> VersionedMount:
        found = next((one for one in self.settings.mounts if one.name == name), None)
        if found is None or found.real_path not in mount_points():
            raise NodeError(f"{name} is not mounted there")
        return found

    def history(self, mount: str, names: list[str]) -> list[dict[str, object]]:
        """Return a row for one path in each version, and a last row for the mount, whose time is None. If the path
        exists nowhere, that last row may have `similar` paths."""
        tops: dict[int | None, str] = {
            at: str(places.version_folder(mount, at)) for at in self.store.mounted_versions()
        }
        rows: list[dict[str, object]] = []
        for at, path in {**tops, None: self._mount(mount).path}.items():
            if at is None or path in mount_points():
                with opened(path, FOLDER) as top, folder_at(top, names[:-1]) as folder:
                    found = status_of(folder, names[-1] if names else ".")
                kind = None if found is None else "folder" if stat.S_ISDIR(found.st_mode) else "file"
                rows.append(
                    {"at": at, "kind": kind, "bytes": found and found.st_size, "written": found and found.st_mtime}
                )
        if not any(row["kind"] for row in rows):
            mounted = [path for path in (self._mount(mount).real_path, *tops.values()) if path in mount_points()]
            _check_spelling(mounted, names)
            with ExitStack() as stack:
                if similar := similar_paths([stack.enter_context(opened(path, FOLDER)) for path in mounted], names):
                    rows[-1]["similar"] = similar
        return rows

    def restore(
        self,
        mount: str,
        at: int,
        source: list[str],
        target: list[str],
        deletes: bool,
        writes: bool,
        only_adds: bool = False,
    ) -> object:
        """Restore `source` from the version `at` to `target`, and return the changes. Without `writes`, the changes are
        only counted. The program of an earlier release knows no `only_adds`."""
        path, old_path = self._mount(mount).path, str(places.version_folder(mount, at))
        said_at = [time.monotonic()]

        def on_progress(changes: Changes) -> None:
            if time.monotonic() - said_at[0] > PROGRESS_SECONDS:
                said_at[0] = time.monotonic()
                say(seen=changes.seen, written_bytes=changes.written_bytes)

        sys.setrecursionlimit(12 * DEEPEST_FOLDER)
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        with ExitStack() as stack:
            note = stack.enter_context(places.RESTORING_FILE.open("a"))
            _lock_for_restore(note.fileno())
            note.truncate(0)
            print(at, file=note, flush=True)
            if old_path not in mount_points():
                raise NodeError("it no longer has that version")
            _check_spelling([old_path], source)
            old_top, top = (stack.enter_context(opened(one, FOLDER)) for one in (old_path, path))
            room = PoolWatch(self.store, path) if writes else None
            changes = CopyBack(old_top, top, deletes, room, on_progress, only_adds).run(tuple(source), tuple(target))
        if writes:
            run("sync", "-f", path)
        return {**asdict(changes), "counts": dict(changes.counts), "knows_only_adds": True}

    @changing_versions()
    def delete(self, versions: list[int] | None) -> list[int]:
        """Delete these versions, and return those that existed. None deletes all versions and the unfinished snapshots,
        because the guard may be removed next."""
        there, unfinished = self.store.list_snapshots(spares_take=False)
        listed = [at for at in there if versions is None or at in versions]
        for at in listed:
            if not self.store.remove(at):
                self._delete_by_force(at)
        for name in unfinished if versions is None else ():
            self.store.remove_snapshot(name)
        places.CHANGED_FILE.touch()
        return listed

    def _delete_by_force(self, at: int) -> None:
        self.store.release(at)
        self.store.remove(at)
        places.CHANGED_FILE.touch()

    @changing_versions()
    def make_room(self) -> list[int]:
        """Deletes the oldest versions until the pool has enough room, and returns them."""
        deleted: list[int] = []
        if (volume := self.store.read_volume()) is None or volume.use.is_broken:
            return deleted  # an error here would keep the other node's clients from writing
        for at in self.store.list_snapshots()[0]:
            if (volume := self.store.read_volume()) is None or volume.use.room() is Room.ENOUGH:
                break
            self._delete_by_force(at)
            deleted.append(at)
        return deleted

    def let_writes_go_on(self) -> None:
        """Let clients write again. Call this after `make_room` on both nodes."""
        writers.let_writes_go_on([one.real_path for one in self.settings.mounts])
        places.CHANGED_FILE.touch()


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


def main(word: str, request: str = "{}") -> int:
    """Run the guard or one command, and return the exit code."""
    settings, node = GuardSettings.from_json(places.SETTINGS_FILE.read_text()), os.uname().nodename
    store = VersionStore(settings.volumes.get(node, ""), settings.mounts)
    places.NOTES_DIR.mkdir(parents=True, exist_ok=True)
    if word == "guard":
        places.LVM_SETTINGS_FILE.unlink(missing_ok=True)
        Guard(settings, node, store).run()
    command: Callable[..., Any] = getattr(Commands(settings, store), word)
    try:
        if not places.LVM_SETTINGS_FILE.exists():
            write_lvm_settings()
        say(result=command(**json.loads(request)))
    except NodeError as error:
        say(error=str(error))
    except OSError as error:  # a call on a descriptor has its number as the file's name
        say(error=": ".join(one for one in (error.filename, error.strerror) if isinstance(one, str)))
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
