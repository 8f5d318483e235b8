"""The job that fills blank file systems from a backup, and gives Samba or ctdb its databases."""

from __future__ import annotations

import os
import sys
import threading
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from orchestrator.abilities.backup.on_node.failure import describe_failure
from orchestrator.abilities.backup.on_node.files import (
    CTDB_DATABASES,
    DATABASES,
    IDENTITY_FILES,
    RESTORED_FILE,
    RESTORING_FILE,
    own_entries,
    read_word,
    remove,
    replace_file,
    run_tool,
    server_folder,
    set_rights,
    used_bytes,
)
from orchestrator.abilities.backup.on_node.job import Job
from orchestrator.abilities.backup.on_node.mounts import without_flushes
from orchestrator.abilities.backup.on_node.restic import fetch_settings


class Restore(Job):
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
        for folder in folders:
            remove(folder / RESTORED_FILE)
            marked = read_word(folder / RESTORING_FILE)
            if marked and (marked != backup["time"] or version < (0, 17)):  # that restic cannot go on
                for entry in own_entries(folder.parent):
                    if entry.name != "lost+found":
                        remove(entry)
            replace_file(folder / RESTORING_FILE, backup["time"].encode())
        manifest, done = fetch_settings(self.restic, backup, self.settings), 0
        self._restore_identity(first)
        try:
            for name in backup["ids"]:
                self._restore_files(name, version, done)
                done += backup["bytes"][name]
        finally:  # the owner may choose to serve what a damaged backup has given
            for name in manifest["tops"].keys() & mounts.keys():
                set_rights(Path(mounts[name]), manifest["tops"][name])
        run_tool("sync", "-f", *mounts.values())
        for folder in folders:
            replace_file(folder / RESTORED_FILE, backup["time"].encode())

    def _restore_files(self, name: str, version: tuple[int, ...], before: int) -> None:
        backup, mount = self.request["backup"], Path(self.request["mounts"][name])
        own, total = backup["bytes"][name], sum(backup["bytes"].values())
        words = ["restore", backup["ids"][name], "--target", str(mount), *["--sparse"] * (version >= (0, 15))]
        self.show("restore", before, total)

        def hear(message: dict[str, Any]) -> None:
            self.show("restore", before + int(own * message.get("percent_done", 1)), total)

        if version >= (0, 16):
            self.restic.run("restore", "--no-lock", "--json", *words, hear=hear)
            return
        ended, empty = threading.Event(), used_bytes(mount)

        def measure() -> None:  # this restic reports no progress
            while not ended.wait(2):
                self.show("restore", before + min(max(used_bytes(mount) - empty, 0), own), total)

        measuring = threading.Thread(target=measure)
        measuring.start()
        try:
            self.restic.run("restore", "--no-lock", *words)
        finally:
            ended.set()
            measuring.join()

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
