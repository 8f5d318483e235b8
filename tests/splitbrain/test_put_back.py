"""`splitbrain put-back`, with archives that a recovery has saved. The mount is a folder of this machine."""

from __future__ import annotations

import json
import os
import shlex
from contextlib import asynccontextmanager
from pathlib import Path

import anyio
import pytest
from attrs import evolve
from click.testing import CliRunner

from fixtures.situations import HERE, load
from orchestrator.cli import common
from orchestrator.errors import ConfigError, RefusedError, UserDeclinedError
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.subjects.splitbrain import compare_files, put_back
from orchestrator.subjects.splitbrain import put_back_command as command
from orchestrator.subjects.splitbrain.archives_command import splitbrain
from orchestrator.subjects.splitbrain.node_disk import NodeDisk
from orchestrator.subjects.splitbrain.report import how_to_get_files_back
from orchestrator.subjects.splitbrain.saved_files import FILE_LIST_NAME
from tests.splitbrain.huge_file_support import LAST, SIZE, nodes_with_huge_file
from tests.splitbrain.put_back_support import NEEDS_ROOT, InProcess, shell
from tests.splitbrain.victim_saver_support import Hears, place_of
from tests.support.jobs import UnrecordedJob, site_of
from tests.support.stack_cluster import ONE, OTHER, SERVICE, facts_of, loaded
from tests.support.two_nodes import SURVIVOR, VICTIM

pytestmark = NEEDS_ROOT

RELEASED = Path(__file__).parent / "released/archives/r0-linux-nas02-cfe0d2b3b1"
RELEASED_VOLUMES = Path(__file__).parent / "released_volumes/archives/r0-linux-nas02-38130c1231"


class Pair:
    """Its nodes have each volume of r0 mounted on `mount/NUMBER`."""

    def __init__(self, folder, monkeypatch):
        self.config = loaded(folder, SERVICE + '[resource.r0.volume.1]\nminor = 2\ndisk = "/dev/vdc"\n')
        self.facts, self.kind, self.mounts = facts_of(loaded(folder)), "ext4", folder / "mount"
        for number in "01":
            (self.mounts / number).mkdir(parents=True)

        @asynccontextmanager
        async def connect(config, **_):
            yield NodeScriptRunner(config, InProcess(), anyio.current_time)

        async def look(_):
            return self.facts

        async def list_mounts(disk):
            return [(self.kind, str(self.mounts / str(disk.volume)), "", "")] if self.kind else []

        async def describe_mount(*arguments, real=put_back.describe_mount):
            return evolve(await real(*arguments), is_mounted=True)

        monkeypatch.setattr(command, "read_config", lambda _: self.config)
        monkeypatch.setattr(command, "connect_to_nodes", connect)
        monkeypatch.setattr(command, "look_at_all_nodes", look)
        monkeypatch.setattr(
            command, "carry_out_job", lambda _, __, job: anyio.run(job, site_of(self.config, InProcess()))
        )
        monkeypatch.setattr(put_back, "look_at_all_nodes", look)
        monkeypatch.setattr(put_back, "running_job", UnrecordedJob)
        monkeypatch.setattr(NodeDisk, "list_mounts", list_mounts)
        monkeypatch.setattr(put_back, "describe_mount", describe_mount)

    def typed(self, *words, code=0, answer=None):
        ran = CliRunner().invoke(
            splitbrain, ["put-back", *map(str, words)], answer, obj={}, standalone_mode=False, catch_exceptions=False
        )
        assert ran.return_value == code, ran.output
        return ran.stdout

    def outcomes(self, *words):
        (mount,) = json.loads(self.typed(*words, "--yes", "--json"))["mounts"]
        return {one["path"]: (one["action"], one["reason"]) for one in mount["files"]}


@pytest.fixture
def pair(tmp_path, monkeypatch):
    return Pair(tmp_path, monkeypatch)


def test_it_shows_asks_and_puts_back_the_archive_of_the_first_release(pair, monkeypatch):
    mount = pair.mounts / "0"
    shell(mount, "mkdir common; echo survivor >common/f1.txt")
    copy = "common/f1 (conflict copy linux-nas02 2026-12-22).txt"
    shown = pair.typed(RELEASED, "--plan", code=10)
    assert "To be put back: 3 files and 1 folder\n" in shown
    assert f"has that name now: 1 file\n    {copy}\n" in shown
    with pytest.raises(ConfigError, match="--yes"):
        pair.typed(RELEASED)
    monkeypatch.setattr(common, "sys", type("Terminal", (), {"stdin": type("In", (), {"isatty": lambda: True})}))
    with pytest.raises(UserDeclinedError):
        pair.typed(RELEASED, answer="n\n")
    assert shell(mount, "find . -type f") == "./common/f1.txt\n"
    assert pair.typed(RELEASED, answer="y\n").endswith("Put back: 4 files and 1 folder.\n")
    assert [(mount / name).read_text().strip() for name in ("common/f1.txt", copy)] == [
        "survivor",
        "nas02 wrote this after the split",
    ]
    assert (mount / "common/f3.txt").stat().st_mode & 0o777 == 0o600
    assert pair.typed(RELEASED, "--plan").endswith("Nothing is left that can be put back.\n")


def test_each_volume_of_a_released_archive_goes_to_its_mount(pair):
    pair.typed(RELEASED_VOLUMES / "1", "--yes")
    assert not (pair.mounts / "0/two.txt").exists()
    pair.typed(RELEASED_VOLUMES, "--yes")
    assert shell(pair.mounts, "sha256sum */two* | cut -c1-8").split() == ["cf410a24", "e096feba"]


def test_an_earlier_release_saved_no_acls_of_a_gfs2(pair):
    pair.kind = "gfs2"
    assert "for the owner alone, because an earlier release did not save the ACLs: 4 files and 2 folders" in pair.typed(
        RELEASED, "--yes"
    )
    assert shell(pair.mounts / "0", "find common docs -perm /077") == ""


def test_it_is_refused_without_a_place(pair, tmp_path):
    pair.kind = ""
    with pytest.raises(RefusedError, match="no node has r0 mounted"):
        pair.typed(RELEASED, "--yes")
    pair.config, pair.facts = loaded(tmp_path), load(HERE / "recover-both-wrote").facts
    with pytest.raises(RefusedError, match="r0 is in split brain"):
        pair.typed(RELEASED, "--yes")
    with pytest.raises(ConfigError, match="It has r0/1 of"):
        pair.typed(RELEASED_VOLUMES, "--yes")
    pair.config = loaded(tmp_path, SERVICE.replace(ONE, "a").replace(OTHER, "b"))
    with pytest.raises(ConfigError, match="not of the cluster"):
        pair.typed(RELEASED, "--yes")


@pytest.mark.long
def test_a_large_file_and_a_folder_that_is_gone_get_their_acls_back(tmp_path, monkeypatch):
    """An archive of an earlier release lacks both ACLs."""
    here = nodes_with_huge_file(tmp_path)
    tree, mount = here.folder / VICTIM / "tree", tmp_path / "mount/0"
    shell(tree, "mkdir d; setfacl -m u:70002:r huge d; setfattr -n security.NTACL -v x huge d; chown 70001 huge")
    (tree / "d/new").write_text("victim")

    def without_folders(*arguments, real=compare_files.classify_file_changes, **keywords):
        """As if neither side had changed them, and the survivor deleted `d` after the recovery."""
        return tuple(one for one in real(*arguments, **keywords) if one.file_type != "d")

    monkeypatch.setattr(compare_files, "classify_file_changes", without_folders)
    archive = place_of(here, tmp_path / "archives", Hears())
    pair = Pair(tmp_path, monkeypatch)
    manifest = archive / "manifest.json"
    manifest.write_text(manifest.read_text().replace(f'"{SURVIVOR}"', f'"{ONE}"'))
    words = shlex.split(how_to_get_files_back(VICTIM, archive).splitlines()[2])
    assert words[:3] == ["orchestrate", "splitbrain", "put-back"]
    assert pair.outcomes(*words[3:]) == dict.fromkeys(("d", "d/new", "huge"), ("new", None))
    rights = "getfattr -d -m - huge d; stat -c '%u %a' huge d; stat -c '%s %y' huge"
    assert shell(mount, rights) == shell(tree, rights)
    with (mount / "huge").open("rb") as file:
        assert os.pread(file.fileno(), len(VICTIM), LAST) == VICTIM.encode()
    shell(mount, "rm -r .orchestrate")
    assert pair.outcomes(archive)["huge"] == ("equal", None)
    shell(mount, f"rm -r d; echo other | dd of=huge bs=1 seek={SIZE // 2} conv=notrunc")
    document = json.loads((archive / FILE_LIST_NAME).read_text())
    del document["rights"]
    (archive / FILE_LIST_NAME).write_text(json.dumps(document))
    assert pair.outcomes(archive) == {
        "d": ("new", "folder-not-saved"),
        "d/new": ("new", None),
        "huge": ("beside", "acls-not-saved"),
    }
    assert shell(mount, "stat -c '%u %a' d huge?*") == "0 700\n70001 600\n"
