"""The job that fills blank file systems from a backup, and gives Samba or ctdb its databases."""

from __future__ import annotations

import json
import os
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from orchestrator.subjects.backup.on_node.failure import describe_failure, shorten
from orchestrator.subjects.backup.on_node.fetch import (
    FIRST_RESTIC_THAT_GOES_ON,
    Batch,
    FolderBatches,
    fetch_batches,
    limit_memory,
)
from orchestrator.subjects.backup.on_node.files import (
    CTDB_DATABASES,
    DATABASES,
    IDENTITY_FILES,
    NOT_RESTORED_FILE,
    RESTORED_FILE,
    RESTORING_FILE,
    own_entries,
    read_word,
    remove,
    replace_file,
    restore_rights,
    run_tool,
    server_folder,
)
from orchestrator.subjects.backup.on_node.job import NodeJob
from orchestrator.subjects.backup.on_node.restic import fetch_settings


@contextmanager
def without_flushes(options: dict[str, str]) -> Iterator[None]:
    """`options`: "sync" or "dirsync", by mount. A job that is told to end leaves the mounts alone, because they may be
    about to be unmounted. The next job gives them their options back."""

    def set_all(*, is_wanted: bool) -> None:
        for mount, option in options.items():
            _set_option(os.path.realpath(mount), option, is_wanted=is_wanted)

    set_all(is_wanted=False)
    try:
        yield
    except Exception:
        set_all(is_wanted=True)
        raise
    set_all(is_wanted=True)


def _set_option(mount: str, option: str, *, is_wanted: bool) -> None:
    rows = (line.split(" ") for line in Path("/proc/self/mounts").read_text(errors="replace").split("\n"))
    row = next((row for row in rows if row[1:2] == [mount] and Path(row[0]).is_block_device()), None)
    if row is None or (option in row[3].split(",")) == is_wanted:
        return
    device, kind = row[0], row[2]
    options = ",".join([one for one in row[3].split(",") if one != option] + [option] * is_wanted)
    if option == "sync":
        run_tool("mount", "-o", f"remount,async,{options}", device, mount)
        return
    try:  # a remount cannot change `dirsync`
        run_tool("umount", mount)
    except OSError as error:  # the restore works all the same, and `up` warns of a missing option
        print(f"{mount} keeps its options: {error}", file=sys.stderr)
        return
    run_tool("mount", "-t", kind, "-o", f"{options},_netdev", device, mount)


class Restore(NodeJob):
    """The job that restores a backup. Each file system is marked until the restore is complete, and the layer `users`
    does not start on a marked one."""

    def run(self) -> None:
        """Restore the backup, and put any failure into the job's state."""
        try:
            self._restore()
        except Exception as error:  # noqa: BLE001 - nobody may be listening, so the state has to tell of every error
            self.state["failure"] = describe_failure(self.request, error, self.state["stage"])
            self.show(self.state["stage"])

    def _restore(self) -> None:
        mounts = self.request["mounts"]
        folders = {name: server_folder(mount) for name, mount in mounts.items()}
        first = folders[self.request["first"]]
        if any(read_word(folder / RESTORED_FILE) != self.request["backup"]["time"] for folder in folders.values()):
            with without_flushes(self.request["flushing_options"]), ExitStack() as held:
                for mount in mounts.values():  # restic must never write below a mount
                    held.callback(os.close, os.open(server_folder(mount), os.O_RDONLY))
                self._fill(list(folders.values()), first)
        for folder in sorted(folders.values(), key=first.__eq__):
            remove(folder / RESTORING_FILE)
            run_tool("sync", str(folder))

    def _fill(self, folders: list[Path], first: Path) -> None:
        """Mark the file systems, restore the users and the files, and note which backup was restored. `folders`: the
        server's folder on each file system. `first`: the one for the users."""
        backup, mounts, version = self.request["backup"], self.request["mounts"], self.restic.version()
        goes_on = any(read_word(folder / RESTORING_FILE) for folder in folders)
        limit_memory(self.restic, backup)
        for folder in folders:
            remove(folder / RESTORED_FILE)
            remove(folder / NOT_RESTORED_FILE)
            marked = read_word(folder / RESTORING_FILE)
            if marked and (marked != backup["time"] or version < FIRST_RESTIC_THAT_GOES_ON):
                for entry in own_entries(folder.parent):
                    if entry.name != "lost+found":
                        remove(entry)
            replace_file(folder / RESTORING_FILE, backup["time"].encode())
        manifest, done = fetch_settings(self.restic, backup, self.settings), 0
        self._restore_identity(first)
        try:
            for name in backup["ids"]:
                self._restore_files(name, done, goes_on=goes_on)
                done += backup["bytes"][name]
        finally:  # the owner may choose to serve what a damaged backup has given
            for name in manifest["tops"].keys() & mounts.keys():
                restore_rights(Path(mounts[name]), manifest["tops"][name])
        run_tool("sync", "-f", *mounts.values())
        for folder in folders:
            replace_file(folder / RESTORED_FILE, backup["time"].encode())

    def _restore_files(self, name: str, before: int, *, goes_on: bool) -> None:
        backup, mount = self.request["backup"], self.request["mounts"][name]
        own, total = backup["bytes"][name], sum(backup["bytes"].values())
        self.show("restore", before, total)
        batches = self._batches(name)
        batches.append(Batch((), max(own - sum(one.size for one in batches), 0)))

        def show(done: int) -> None:
            self.show("restore", before + min(done, own), total)

        left_out = fetch_batches(self.restic, backup["ids"][name], batches, mount, show, verifies=goes_on)
        if left_out:
            paths = [shorten(path, 160) for path in sorted(left_out)[:3]]
            replace_file(server_folder(mount) / NOT_RESTORED_FILE, json.dumps(paths).encode())

    def _batches(self, name: str) -> list[Batch]:
        """Return none if an old restic would fetch everything again in the last pass. Also return none if the hard links
        might not fit, because only the last pass joins those that are in different batches."""
        backup, room = self.request["backup"], os.statvfs(self.request["mounts"][name])
        found = FolderBatches(backup["files"])
        if backup["files"] <= found.limit or self.restic.version() < FIRST_RESTIC_THAT_GOES_ON:
            return []
        self.restic.list_entries(backup["ids"][name], hear=found.add)
        fits = found.listed_bytes <= max(backup["bytes"][name], 0.8 * room.f_blocks * room.f_frsize)
        return found.finish() if fits else []

    def _restore_identity(self, folder: Path) -> None:
        source, number = self.settings / "identity", self.request["ctdb_number"]
        for name in (*IDENTITY_FILES, *(DATABASES if number is None else ())):
            if (source / name).is_file():
                replace_file(folder / name, (source / name).read_bytes(), 0o600 if name in DATABASES else 0o644)
        for name in ("users", "samba/private"):
            if (folder / name).is_dir():
                (folder / name).chmod(0o700)
        if number is not None and (source / "users/name").is_file():
            self._give_databases_to_ctdb(source, number)

    def _give_databases_to_ctdb(self, source: Path, number: int) -> None:
        """Convert Samba's databases and install them for ctdb. They get the time as their sequence number, because ctdb
        keeps the nodes' copy with the highest one."""
        sequence = "".join(f"\\{byte:02X}" for byte in int(time.time()).to_bytes(8, sys.byteorder))
        for plain in (source / name for name in DATABASES if (source / name).is_file()):
            converted = plain.with_suffix(".ctdb")
            run_tool("tdbtool", str(plain), "store", "__db_sequence_number__\\00", sequence)
            run_tool("ltdbtool", "convert", "-s0", str(plain), str(converted))
            replace_file(CTDB_DATABASES / f"{plain.name}.{number}", converted.read_bytes())
        replace_file(Path(self.request["ctdb_name_file"]), (source / "users/name").read_bytes(), 0o644)
