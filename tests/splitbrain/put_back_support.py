"""Folders of this machine as a victim's file system and as a live mount. tar, the ACLs and the node's program are real."""

from __future__ import annotations

import hashlib
import io
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path
from unittest import mock

import anyio
import pytest
from attrs import define

from fixtures.local_transport import LocalTransport
from orchestrator.subjects.placing import on_node
from orchestrator.subjects.placing.files import Placement
from orchestrator.subjects.placing.placer import Placer, Preview, describe_mount, rights_in
from orchestrator.subjects.splitbrain import node_disk
from orchestrator.subjects.splitbrain.files_of_volume import FilesOfVolume, read_saved_files
from orchestrator.subjects.splitbrain.saved_files import FILE_LIST_NAME, TAR, SavedFiles
from orchestrator.transport import CommandExited

NEEDS_ROOT = pytest.mark.skipif(
    os.geteuid() != 0 or not all(map(shutil.which, ("setfacl", "getfattr"))), reason="it needs root, acl and attr"
)
LABEL = "conflict copy nas02 2026-12-29"
WORKROOM = ".orchestrate/put-back-test"


def shell(folder: Path, script: str) -> str:
    done = subprocess.run(["sh", "-ec", script], cwd=folder, capture_output=True, timeout=60)
    assert done.returncode == 0, done.stderr
    return os.fsdecode(done.stdout)


def describe(folder: Path) -> list[str]:
    """Everything about each name below it, as other programs than ours see it."""
    names = "find . -mindepth 1 -name .orchestrate -prune -o"
    stats = shell(folder, rf"{names} -type d -printf '%p %U %G %m %T@\0' -o -printf '%p %U %G %m %T@ %s %n %l\0'")
    attributes = shell(folder, f"{names} -exec getfattr -h -d -m - -e hex {{}} +").split("\n\n")
    sums = shell(folder, f"{names} -type f -exec sha256sum -z {{}} +")
    return sorted([*stats.split("\0"), *sums.split("\0"), *(str(sorted(one.split("\n"))) for one in attributes)])


def ignore_progress(*_: object) -> None:
    pass


class InProcess(LocalTransport):
    """Runs the node's program in this process, where a test can step in between two of its system calls."""

    async def run(self, command):
        streams = {"stdin": io.TextIOWrapper(io.BytesIO(command.stdin)), "stdout": io.StringIO()}
        with mock.patch.multiple(sys, **streams):
            try:
                on_node.main()
            except SystemExit as ended:
                return CommandExited(1, b"", str(ended).encode())
        return CommandExited(0, streams["stdout"].getvalue().encode(), b"")


@define
class Scene:
    """All that is below `victim` gets saved."""

    folder: Path
    transport: LocalTransport

    @classmethod
    def made_by(cls, folder: Path, on_victim: str, on_survivor: str = ":") -> Scene:
        scene = cls(folder, LocalTransport())
        for place, script in ((scene.victim, on_victim), (scene.mount, on_survivor)):
            place.mkdir(parents=True)
            shell(place, f"umask 022; chmod 755 .\n{script}")
        scene.save()
        return scene

    @property
    def victim(self) -> Path:
        return self.folder / "view-r0/mnt/r0"

    @property
    def mount(self) -> Path:
        return self.folder / "mount"

    def save(self) -> None:
        """With the `pack` that a recovery runs on the victim."""
        paths = {str(one.relative_to(self.victim.parent)): one for one in (self.victim, *self.victim.rglob("*"))}
        script = f"{node_disk.SCRIPT}\nROOM={self.folder}\nkeep_names r0; pack r0 >{self.folder / TAR}"
        subprocess.run(
            ["sh", "-c", script], input=b"".join(os.fsencode(f"./{one}\0") for one in sorted(paths)), check=True
        )
        sums = {
            name: hashlib.sha256(path.read_bytes()).hexdigest()
            for name, path in paths.items()
            if path.is_file() and not path.is_symlink()
        }
        change = {"volume": "", "path": "", "kind": "d", "change": "created", "node": "nas02", "victim": None}
        document = {"names": list(paths), "sha256": sums, "report": {"unmapped": [], "changes": [change]}, "rights": {}}
        (self.folder / FILE_LIST_NAME).write_text(json.dumps(document))

    def source(self) -> FilesOfVolume:
        (source,) = read_saved_files(SavedFiles.from_folder(self.folder), "r0", ignore_progress)
        return source

    def preview(self, source: FilesOfVolume | None = None) -> tuple[Placer, Preview]:
        source = source or self.source()
        mount = anyio.run(describe_mount, self.transport, "nas01", str(self.mount), list(rights_in(source)))
        placer = Placer(mount, source, LABEL, WORKROOM.partition("/")[2])
        return placer, anyio.run(placer.preview, self.transport, ignore_progress)

    def place(self, placer: Placer, preview: Preview) -> dict[str, Placement]:
        return {one.path: one for one in anyio.run(placer.place, self.transport, preview, ignore_progress)}

    def put_back(self, source: FilesOfVolume | None = None) -> dict[str, str]:
        """For each name its action, and the reason if there is one. The preview has to have said the same."""
        before = describe(self.mount), sorted(self.mount.iterdir())
        placer, preview = self.preview(source)
        assert (describe(self.mount), sorted(self.mount.iterdir())) == before
        placed = self.place(placer, preview)
        assert placed == {one.path: one for one in preview.placements}
        return outcomes(placed)


def outcomes(placed: dict[str, Placement]) -> dict[str, str]:
    return {
        path: f"{one.action.value} {one.reason.value if one.reason else ''}".strip() for path, one in placed.items()
    }
