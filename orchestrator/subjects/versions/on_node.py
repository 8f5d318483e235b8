"""The program that works on a node's own versions: its guard, and its part of each command.

A command gives one word, and a request for `answers.py`.
"""

from __future__ import annotations

import os
import shutil
import stat
import sys
import time
from collections.abc import Iterable, Sequence
from contextlib import ExitStack
from pathlib import Path

from attrs import define

from orchestrator.subjects.clients.holders import FileHolders
from orchestrator.subjects.placing.finish import finish_writing
from orchestrator.subjects.placing.on_node import opened
from orchestrator.subjects.ransomware import records
from orchestrator.subjects.ransomware.records import read_incidents, read_mass_changes
from orchestrator.subjects.versions import covers, hiding, places, writers
from orchestrator.subjects.versions.answers import NodeError, answer
from orchestrator.subjects.versions.copy_back import CopyBack, folder_at, status_of
from orchestrator.subjects.versions.covers import other_spelling, similar_paths, spelling_of
from orchestrator.subjects.versions.node_tools import mount_points
from orchestrator.subjects.versions.restoring import PoolWatch, changes_to_json, restoring
from orchestrator.subjects.versions.room_records import backup_snapshot_time, end_backup
from orchestrator.subjects.versions.settings import GuardSettings, VersionedMount
from orchestrator.subjects.versions.store import VersionStore, changing_versions
from orchestrator.text.node_parts import PLACES
from states.subjects.ransomware.incident import kept_versions, marked_versions
from states.subjects.versions.hidden import Hiding, parse_hidings
from states.subjects.versions.room import PoolLevel, Snapshots

BACKUP_END_SECONDS = 120.0
FOLDER = os.O_RDONLY | os.O_DIRECTORY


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
        tops: dict[int | None, str] = {at: str(places.whole_version(mount, at)) for at in self.store.mounted_versions()}
        tops = {at: path for at, path in tops.items() if path in mount_points()}
        tops |= {} if only_versions else {None: self._mount(mount).real_path}
        rows: list[dict[str, object]] = []
        for at, path in tops.items():
            with opened(path, FOLDER) as top, folder_at(top, names[:-1]) as folder:
                found = status_of(folder, names[-1] if names else ".")
            kind = None if found is None else "folder" if stat.S_ISDIR(found.st_mode) else "file"
            rows.append({"at": at, "kind": kind, "bytes": found and found.st_size, "written": found and found.st_mtime})
            rows[-1]["changed"] = found and found.st_ctime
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
        kept_at: int | None = None,
        with_hidden: bool = False,
        with_old_rights: bool = False,
    ) -> object:
        """Restore `source` from the version `at` to `target`, and return the changes. Without `writes`, the changes are
        only counted. `kept_at`: when a version was taken for this restore. Files that were saved later are spared."""
        path = self._mount(mount).path
        old_path, hidden = str(places.whole_version(mount, at)), [] if with_hidden else hiding.hidden_paths(mount)

        def is_hidden(names: Sequence[str]) -> bool:
            return any(covers.is_within(names, one) for one in hidden)

        if is_hidden(source):
            raise NodeError("that path is hidden. To restore it all the same, add --with-hidden")
        with restoring(at) as on_progress, ExitStack() as stack:
            if old_path not in mount_points():
                raise NodeError("it no longer has that version")
            _check_spelling([old_path], source)
            old_top, top = (stack.enter_context(opened(one, FOLDER)) for one in (old_path, path))
            room = PoolWatch(self.store, path) if writes else None
            copier = CopyBack(
                old_top,
                top,
                deletes,
                room,
                on_progress,
                only_adds,
                FileHolders(path).holder_of,
                withdrawn=hiding.withdrawn_paths(mount, at),
                with_old_rights=with_old_rights,
                is_hidden=is_hidden,
            )
            copier.began_at = min(kept_at or copier.began_at, copier.began_at)
            changes = copier.run(tuple(source), tuple(target))
        if writes:
            finish_writing(path, [target], changes.grown_bytes)
        return changes_to_json(changes)

    def hidden(self) -> list[Hiding]:
        """Return this node's decisions about hidden paths."""
        return hiding.read_hidings()

    def is_link(self, mount: str, names: list[str]) -> bool:
        """Whether the path is a symbolic link in any version."""
        for at in self.store.mounted_versions():
            if (path := str(places.whole_version(mount, at))) in mount_points():
                with opened(path, FOLDER) as top, folder_at(top, names[:-1]) as folder:
                    if (found := status_of(folder, names[-1])) is not None and stat.S_ISLNK(found.st_mode):
                        return True
        return False

    def learn_hidden(self, hidings: list[list[object]]) -> None:
        """Add these decisions to this node's, and return when its versions follow them."""
        hiding.learn(parse_hidings(hidings))
        hiding.follow_list()
        places.CHANGED_FILE.touch()

    def uninstall(self) -> None:
        """Let all clients write, and remove the records of the guard, which has ended. The audit log stays."""
        for folder in filter(Path.exists, records.lock_out_folders()):
            shutil.rmtree(folder)
        for path in (
            places.GAVE_WAY_FILE,
            places.READINGS_FILE,
            places.ROOM_FILE,
            places.QUOTAS_FILE,
            Path(PLACES["FREE_ROOM_PROGRAM"]),
        ):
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
        if volume.use.room() is not PoolLevel.ENOUGH:
            self._end_backup()
        versions = self.store.list_snapshots()[0]
        incidents = read_incidents()
        marked = frozenset(marked_versions(read_mass_changes(), incidents, versions, time.time()))
        for at in Snapshots(versions, kept_versions(incidents, versions), marked=marked).in_order_of_loss():
            if (volume := self.store.read_volume()) is None or volume.use.room() is PoolLevel.ENOUGH:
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


def open_store() -> tuple[GuardSettings, VersionStore]:
    """Return this node's settings and its versions."""
    settings = GuardSettings.from_json(places.SETTINGS_FILE.read_text())
    places.NOTES_DIR.mkdir(parents=True, exist_ok=True)
    return settings, VersionStore(settings.volumes.get(os.uname().nodename, ""), settings.mounts)


def main(word: str, request: str = "{}") -> int:
    """Run the guard or one command, and return the exit code."""
    settings, store = open_store()
    if word == "guard":
        from orchestrator.subjects.versions.guard import PoolGuard  # a command must not wait for it

        places.LVM_SETTINGS_FILE.unlink(missing_ok=True)
        PoolGuard(settings, os.uname().nodename, store).run()
    return answer(getattr(Commands(settings, store), word), request)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
