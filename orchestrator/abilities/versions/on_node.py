"""The program that works on a node's own versions: its guard, and its part of each command.

A command gives one word, and a request in JSON, or @FILE. Each line of the answer is JSON, and the last one has the result.
"""

from __future__ import annotations

import fcntl
import json
import os
import resource
import shutil
import stat
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Any

from attrs import Factory, asdict, define

from orchestrator.abilities.audit import places as audit_places
from orchestrator.abilities.audit.log import Search, log_parts
from orchestrator.abilities.clients.holders import FileHolders
from orchestrator.abilities.placing.on_node import opened
from orchestrator.abilities.ransomware import places as ransomware_places
from orchestrator.abilities.ransomware.records import read_incidents
from orchestrator.abilities.ransomware.undo import Undo
from orchestrator.abilities.ransomware.version_check import damage_up_to_alarm
from orchestrator.abilities.versions import places, writers
from orchestrator.abilities.versions.backup_snapshot import backup_snapshot_time, end_backup
from orchestrator.abilities.versions.copy_back import Changes, CopyBack, folder_at, status_of
from orchestrator.abilities.versions.guard import Guard
from orchestrator.abilities.versions.settings import GuardSettings, VersionedMount
from orchestrator.abilities.versions.spelling import other_spelling, similar_paths, spelling_of
from orchestrator.abilities.versions.store import (
    NodeError,
    VersionStore,
    changing_versions,
    mount_points,
    run,
    unwritten_bytes,
    write_lvm_settings,
)
from orchestrator.text.node_parts import PLACES
from states.abilities.ransomware.incident import Incident, kept_versions
from states.abilities.versions.room import MIB, Room, Snapshots

ASK_POOL_BYTES = 2 * MIB
NAME_BYTES = 64 << 10
"""So much of the pool may go for a new name."""
RESERVE_BYTES = 8 * MIB
"""A restore stays so far from the limit at which the guard would delete its version."""
PROGRESS_SECONDS, BACKUP_END_SECONDS = 2.0, 120.0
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

    def history(self, mount: str, names: list[str], only_versions: bool = False) -> list[dict[str, object]]:
        """Return a row for one path in each version, and a last row for the mount, whose time is None. If the path
        exists nowhere, that last row may have its `spelling`, or `similar` paths. A standby has `only_versions`."""
        tops: dict[int | None, str] = {
            at: str(places.version_folder(mount, at)) for at in self.store.mounted_versions()
        }
        tops = {at: path for at, path in tops.items() if path in mount_points()}
        tops |= {} if only_versions else {None: self._mount(mount).real_path}
        rows: list[dict[str, object]] = []
        for at, path in tops.items():
            with opened(path, FOLDER) as top, folder_at(top, names[:-1]) as folder:
                found = status_of(folder, names[-1] if names else ".")
            kind = None if found is None else "folder" if stat.S_ISDIR(found.st_mode) else "file"
            rows.append({"at": at, "kind": kind, "bytes": found and found.st_size, "written": found and found.st_mtime})
        if not (only_versions or any(row["kind"] for row in rows)):
            with ExitStack() as stack:
                folders = [stack.enter_context(opened(path, FOLDER)) for path in reversed(tops.values())]
                if spelled := next(filter(None, (spelling_of(top, names) for top in folders)), None):
                    rows[-1]["spelling"] = spelled
                elif similar := similar_paths(folders, names):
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
        with _restoring(at) as on_progress, ExitStack() as stack:
            if old_path not in mount_points():
                raise NodeError("it no longer has that version")
            _check_spelling([old_path], source)
            old_top, top = (stack.enter_context(opened(one, FOLDER)) for one in (old_path, path))
            room = PoolWatch(self.store, path) if writes else None
            copier = CopyBack(old_top, top, deletes, room, on_progress, only_adds, FileHolders(path).holder_of)
            changes = copier.run(tuple(source), tuple(target))
        if writes:
            run("sync", "-f", path)
        return {**_changes_to_json(changes), "knows_only_adds": True}

    def undo(self, incidents: list[dict[str, Any]], writes: bool) -> object:
        """Restore the files of these incidents, and return the changes. Each path begins with the name of its mount."""
        standing, versions = list(map(Incident.from_json, incidents)), self.store.mounted_versions()
        if not versions:
            raise NodeError("it has no version")
        changes = Changes()
        with _restoring(min(kept_versions(standing, versions), default=versions[0])) as on_progress:
            for mount in (one for one in self.settings.mounts if one.real_path in mount_points()):
                undo, listed = Undo(mount.name, Path(mount.real_path), versions), len(changes.listed)
                undo.plan(standing)
                copier = partial(
                    CopyBack,
                    deletes=False,
                    room=PoolWatch(self.store, mount.path) if writes else None,
                    on_progress=on_progress,
                    holder_of=FileHolders(mount.path).holder_of,
                    changes=changes,
                )
                undo.carry_out(changes, copier, writes=writes)
                changes.listed[listed:] = [
                    (kind, f"{mount.name}/{path}", why) for kind, path, why in changes.listed[listed:]
                ]
                if writes:
                    run("sync", "-f", mount.path)
        return _changes_to_json(changes)

    def incidents(self) -> list[dict[str, Any]]:
        """Return this node's copies."""
        return [one.to_json() for one in read_incidents()]

    def compare(self, old: int, new: int) -> dict[str, object]:
        """Return the files of one version that are damaged in another one, up to as many as raise the alarm."""
        began = time.monotonic()
        tops = {
            one.name: (places.version_folder(one.name, old), places.version_folder(one.name, new))
            for one in self.settings.mounts
        }
        return {"damaged": damage_up_to_alarm(tops, old), "seconds": time.monotonic() - began}

    def audit(self, most: int, **search: Any) -> dict[str, object]:
        """Return the newest events that match, and when the log begins."""
        events = islice(Search(**search).events_in(audit_places.LOG_DIR), most)
        found = [{**asdict(one), "action": one.action.value} for one in events]
        return {"events": found, "since": next((int(one.stem) for one in log_parts(audit_places.LOG_DIR)), None)}

    def uninstall(self) -> None:
        """Let all clients write, and remove the records of the guard, which has ended. The audit log stays."""
        for folder in (ransomware_places.FOLDER, audit_places.SPOOL_DIR):
            if folder.exists():
                shutil.rmtree(folder)
        for path in (places.GAVE_WAY_FILE, places.READINGS_FILE, places.ROOM_FILE, Path(PLACES["FREE_ROOM_PROGRAM"])):
            path.unlink(missing_ok=True)
        self.let_writes_go_on()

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
        """Ends a backup, and deletes the oldest versions until the pool has enough room. Returns those."""
        deleted: list[int] = []
        if (volume := self.store.read_volume()) is None or volume.use.is_broken:
            return deleted  # an error here would keep the other node's clients from writing
        if volume.use.room() is not Room.ENOUGH:
            self._end_backup()
        versions = self.store.list_snapshots()[0]
        for at in Snapshots(versions, kept_versions(read_incidents(), versions)).in_order_of_loss():
            if (volume := self.store.read_volume()) is None or volume.use.room() is Room.ENOUGH:
                break
            self._delete_by_force(at)
            deleted.append(at)
        return deleted

    def _end_backup(self) -> None:
        end_backup(self.settings.resource)
        deadline = time.monotonic() + BACKUP_END_SECONDS
        while backup_snapshot_time(self.settings.resource) is not None:
            if time.monotonic() > deadline:
                raise NodeError("a backup keeps its snapshot in the pool, and does not end")
            time.sleep(0.5)  # between two looks

    def let_writes_go_on(self) -> None:
        """Let clients write again. Call this after `make_room` on both nodes."""
        writers.let_writes_go_on([one.real_path for one in self.settings.mounts])
        places.CHANGED_FILE.touch()


def _changes_to_json(changes: Changes) -> dict[str, object]:
    return {**asdict(changes), "counts": dict(changes.counts)}


@contextmanager
def _restoring(at: int) -> Iterator[Callable[[Changes], None]]:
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
        if word in ("delete", "make_room") and not places.LVM_SETTINGS_FILE.exists():
            write_lvm_settings()
        say(result=command(**json.loads(Path(request[1:]).read_text() if request.startswith("@") else request)))
    except NodeError as error:
        say(error=str(error))
    except OSError as error:  # a call on a descriptor has its number as the file's name
        say(error=": ".join(one for one in (error.filename, error.strerror) if isinstance(one, str)))
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
