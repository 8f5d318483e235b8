"""A recovery on nodes that also have versions, backups, logins, and a program of their own."""

import shlex
import stat
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest
from attrs import evolve

from orchestrator.errors import RefusedError
from orchestrator.subjects.snapshots import freeze
from orchestrator.subjects.splitbrain import node_disk, recover
from states.model.consent import Consent
from states.model.state_enums import Layer
from tests.support.stack_cluster import FENCED, ONE, SERVICE, facts_of, goal_of, loaded, with_layer
from tests.support.two_nodes import SURVIVOR, two_nodes


def test_the_survivor_is_frozen_under_the_lock_of_versions_and_backups(tmp_path):
    """Linux refuses to freeze a file system that is frozen already."""
    here = two_nodes(tmp_path)
    lock = subprocess.check_output(["sh", "-c", f"{freeze.SCRIPT}\necho ${{FREEZE_LOCK#$RUN/}}"], text=True).strip()
    tool = here.folder / SURVIVOR / "bin" / "fsfreeze"
    tool.write_text(f'#!/bin/sh\nflock -n $HERE/run/{lock} true || echo "locked $1" >>$HERE/calls\n')
    here.save(tmp_path / "r0", evolve(here.request, mount="/srv/x"))
    assert [line for line in here.calls(SURVIVOR) if line.startswith("locked")] == ["locked -f", "locked -u"]


@pytest.mark.parametrize("call", ["walk r0 0 {folder} 60", "open_disk r0 disk 0", "view r0 disk 0"])
def test_only_root_gets_to_the_names_blocks_and_mounts_of_a_view(tmp_path, call):
    (tmp_path / "files").mkdir()
    without_devices = "losetup() { false; }; modprobe() { :; }; blockdev() { :; }; dmsetup() { false; }"
    typed = call.format(folder=shlex.quote(str(tmp_path / "files")))
    script = f"{node_disk.SCRIPT}\nROOM={tmp_path}\n{without_devices}\n{typed}"
    subprocess.run(["sh", "-c", script], capture_output=True, umask=0o022, check=False, timeout=90)
    assert stat.S_IMODE((tmp_path / "view-r0").stat().st_mode) == 0o700


@pytest.mark.parametrize("text", [FENCED, SERVICE], ids=["both-serve", "one-serves"])
@pytest.mark.parametrize(
    ("typed_on", "mount", "below", "is_refused"),
    [
        ("victim", Layer.UP, "/archives", True),
        ("survivor", Layer.DOWN, "/archives", True),
        ("survivor", Layer.UP, "/archives", False),
        ("victim", Layer.UP, "-archives", False),
        ("laptop", Layer.DOWN, "/archives", False),
    ],
)
def test_no_archive_is_written_where_a_mount_will_hide_it(
    tmp_path, monkeypatch, text, typed_on, mount, below, is_refused
):
    config = loaded(tmp_path, text)
    name, path = next(iter(config.mounts.items()))
    victim = ONE if typed_on == "victim" else next(node for node in config.node if node != ONE)
    monkeypatch.setattr("socket.gethostname", lambda: "laptop" if typed_on == "laptop" else ONE)
    facts = with_layer(facts_of(config), f"mount {name}", mount)
    saving = recover.SaveOptions(Path(path + below), "", True, False, False)
    asked = SimpleNamespace(config=config), goal_of(config), facts, (), (Consent("r0", victim, ()),), saving
    if is_refused:
        with pytest.raises(RefusedError, match="--archive FOLDER"):
            recover._refuse_without_room(*asked)
    else:
        recover._refuse_without_room(*asked)
