"""What a command has written into the replicated mount outlasts a power cut, on a mount without `sync` or `dirsync`."""

from __future__ import annotations

import json
import os
import shutil
import time
from contextlib import nullcontext
from functools import partial
from unittest.mock import Mock

import pytest

from orchestrator.config import load
from orchestrator.subjects.contents.on_node import rename
from orchestrator.subjects.ransomware.undo import Undo
from orchestrator.subjects.shares import layers as shares
from orchestrator.subjects.shares.shares_gid import SHARES_GID
from orchestrator.subjects.shares.top_on_node import WINDOWS_ACL
from orchestrator.subjects.versions import on_node, places
from orchestrator.subjects.versions.copy_back import Changes, CopyBack
from orchestrator.subjects.versions.node_tools import sync_paths
from orchestrator.subjects.versions.settings import VersionedMount
from orchestrator.text.read_shell_scripts import read_scripts
from states.subjects.ransomware.incident import RansomwareIncident
from tests.backup.office_support import started_office
from tests.ransomware.files_support import BOB, Office, overwrite
from tests.splitbrain.put_back_support import NEEDS_ROOT, Scene, describe, shell
from tests.support.parts import protect_top_folders
from tests.support.volatile_disk import NEEDS_LOOP_DEVICES, volatile_disk

pytestmark = [NEEDS_ROOT, NEEDS_LOOP_DEVICES, pytest.mark.timeout(1200)]  # the containers' image may have to be built
DOCUMENTS = "mkdir -p team/deep; echo offer >team/deep/offer; echo plan >team/plan; setfacl -m u:70002:r team/plan"


@pytest.fixture
def disk(tmp_path):
    with volatile_disk(tmp_path, tmp_path / "mount") as made:
        yield made


def assert_outlasts_power_cut(disk):
    with disk.after_power_cut() as left:
        assert describe(left) == describe(disk.mount)


def test_a_power_cut_loses_what_was_not_flushed(disk):
    (disk.mount / "flushed").touch()
    disk.flush()
    (disk.mount / "later").touch()
    with disk.after_power_cut() as left:
        assert [one.name for one in left.iterdir()] == ["flushed"]


def test_versions_restore(disk, tmp_path, monkeypatch):
    monkeypatch.setattr(places, "MOUNTS_DIR", tmp_path / "versions")
    shell(disk.mount, DOCUMENTS)
    shutil.copytree(disk.mount, version := places.version_folder("files", 1))
    shell(disk.mount, "rm -r team/deep; echo damage >team/plan")
    disk.flush()
    monkeypatch.setattr(on_node, "mount_points", lambda: {str(disk.mount), str(version)})
    monkeypatch.setattr(on_node, "restoring", lambda _: nullcontext(Mock()))
    monkeypatch.setattr(on_node, "PoolWatch", Mock())
    monkeypatch.setattr(on_node, "FileHolders", lambda _: Mock(holder_of=lambda _: ""))
    commands = on_node.Commands(Mock(mounts=[VersionedMount("files", str(disk.mount))]), Mock())
    commands.restore("files", 1, ["team"], ["team"], deletes=False, writes=True)
    assert shell(disk.mount, "cat team/deep/offer team/plan") == "offer\nplan\n"
    assert_outlasts_power_cut(disk)


def test_ransomware_restore_keeps_its_plan_until_the_files_are_on_the_disk(tmp_path, monkeypatch):
    office = Office(tmp_path, monkeypatch)
    with volatile_disk(tmp_path, office.now) as disk:
        names = office.fill(8)
        wanted = office.contents()
        for name in names:
            overwrite(office, name)
        disk.flush()
        plan, changes, unlink = Undo("files", office.now, office.versions), Changes(), os.unlink
        plan.plan(
            [
                RansomwareIncident(
                    "1", time.time(), office.versions[0], "nas01", BOB, 1, (), office.watch.touches_since(0)
                )
            ]
        )
        found_at_unlink = []

        def cut_after_unlink(path, **options):
            unlink(path, **options)
            if ".orchestrate" in str(path):
                sync_paths(path.parent)  # any client's flush commits the journal
                with disk.after_power_cut() as left:
                    found_at_unlink.append({name: (left / name).read_bytes() for name in names})

        monkeypatch.setattr(os, "unlink", cut_after_unlink)
        copier = partial(CopyBack, deletes=False, room=Mock(), on_progress=Mock(), changes=changes)
        plan.carry_out(changes, copier, writes=True)
        assert found_at_unlink == [wanted]
        assert_outlasts_power_cut(disk)


def test_put_back(tmp_path):
    scene = Scene.made_by(tmp_path, f"{DOCUMENTS}; ln team/plan twin; ln -s team link; mkdir empty")
    with volatile_disk(tmp_path, scene.mount) as disk:
        assert set(scene.put_back().values()) == {"new"}
        assert_outlasts_power_cut(disk)


def test_the_repair_of_names(disk, monkeypatch):
    monkeypatch.setattr(rename, "FileHolders", lambda _: Mock(holder_of=lambda _: ""))
    shell(disk.mount, DOCUMENTS)
    disk.flush()
    assert rename.run(str(disk.mount), [("team/deep/offer", "bid"), ("team", "crew")]) == {}
    with disk.after_power_cut() as left:
        assert (left / "crew/deep/bid").exists()


@pytest.fixture(scope="module")
def served(tmp_path_factory):
    """An office in containers, and the disk that it serves."""
    folder = tmp_path_factory.mktemp("flushes")
    with volatile_disk(folder, folder / "office/shared") as disk, started_office(folder / "office") as office:
        office.path.write_text(f'{office.path.read_text()}trial_days = 0\n[samba]\nadmins = ["@admins"]\n')
        office.serve(office.first)
        yield office, disk


def test_the_list_of_users_and_the_password(served):
    office, disk = served
    disk.flush()
    office.type("user add anna", "her-word")
    with disk.after_power_cut() as left:
        assert "\nuser:anna:" in (left / ".orchestrate/users/accounts").read_text()
        assert b"USER_anna" in (left / ".orchestrate/samba/private/passdb.tdb").read_bytes()


def test_the_folder_of_a_share_and_its_acl(served):
    office, disk = served
    office.path.write_text(f'{office.path.read_text()}[share.new]\npath = "teams/new"\nwrite = ["*"]\n')
    disk.flush()
    make = f"shares_gid={SHARES_GID}; make_share_folder /srv/files teams/new writable"
    office.first.run(f"{read_scripts(*shares.SCRIPTS)}\n{make}", check=True)
    with disk.after_power_cut() as left:
        assert ((found := (left / "teams/new").stat()).st_gid, found.st_mode & 0o7777) == (SHARES_GID, 0o2770)
    protect_top_folders(load(office.path), office, office.first.name)
    with disk.after_power_cut() as left:
        assert WINDOWS_ACL in os.listxattr(left / "teams/new")


def test_backups_restore(served):
    office, disk = served
    office.first.run(f"set -e; cd /srv/files/all; {DOCUMENTS}", check=True)
    office.type("backups now")
    shell(disk.mount / "all", "rm -r team/deep; echo damage >team/plan")
    disk.flush()
    said = office.command("backups", "restore", "described/team", "--at", "2999-01-01", "--yes", "--json")[0]
    assert [json.loads(said)["counts"][kind] for kind in ("new", "changed")] == [2, 1]
    assert_outlasts_power_cut(disk)
