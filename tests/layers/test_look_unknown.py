"""What cannot be seen is not missing, and what else decides which disks LVM uses: the look's script over captured
nodes."""

from __future__ import annotations

from pathlib import Path

import pytest

from orchestrator.config import Config
from states.model.state_enums import Layer
from tests.layers.look_support import GROUP, expected, facts, seen
from tests.support.stack_cluster import CTDB, OTHER, loaded

L = Layer


@pytest.fixture
def config(tmp_path: Path) -> Config:
    return loaded(tmp_path, CTDB)


@pytest.mark.parametrize("how", ["exit 5", "exec timeout 30 tail -f /dev/null"])
def test_a_volume_that_a_slow_lvs_does_not_show_is_not_missing(tmp_path: Path, config: Config, how: str) -> None:
    """Else `up` would make it: a busy node's lvs takes longer than anybody waits for it."""
    world, _ = seen(tmp_path, config, "drbd-only", head=GROUP)
    world.tool("pvs", "echo '  /dev/drbd1|vg0|dlm'")
    world.tool("lvs", how)
    assert facts(world, expected(config))["lv opt"][0] is L.UNKNOWN
    world.tool("lvs", f"echo '  vg0|opt'; {how}")
    assert facts(world, expected(config))["lv opt"][0] is L.UP, "what it did show is there"


@pytest.mark.parametrize("tool", ["dd", "cmp"])
def test_a_device_that_does_not_answer_in_time_holds_nobody_knows_what(
    tmp_path: Path, config: Config, tool: str
) -> None:
    world, _ = seen(tmp_path, config, "drbd-only")
    world.tool(tool, "exit 124")
    assert facts(world, expected(config))["vg opt"][0] is L.UNKNOWN


def test_a_group_whose_metadata_cannot_be_read_is_not_taken_for_none(tmp_path: Path, config: Config) -> None:
    """Else a new group would be made over it."""
    world, _ = seen(tmp_path, config, "drbd-only", head=GROUP)
    world.tool("dd", 'case "$*" in *bs=8*) printf LABELONE ;; *) exit 124 ;; esac')
    assert facts(world, expected(config))["vg opt"][0] is L.UNKNOWN


DEVICES = """\
# LVM uses devices listed in this file.
VERSION=1.1.1
IDTYPE=sys_wwid IDNAME=naa.6 DEVNAME={name} PVID=1mq67JCmXU8laxxMw9iQg2y3khBtOJoM PART=3
"""


@pytest.mark.parametrize(
    ("used", "listed", "is_named"),
    [
        ("1", "/dev/sda3", True),
        ("1", "/dev/ubdb", False),  # nobody else's word is in it
        ("1", "/dev/drbd1", False),
        ("0", "/dev/sda3", False),  # it is there, and not used
    ],
)
def test_a_devices_file_is_turned_off_and_not_without_a_word(
    tmp_path: Path, config: Config, used: str, listed: str, is_named: bool
) -> None:
    """With it LVM is blind to the filter that hides the disks below DRBD, which is all that an earlier release
    wrote."""
    world, _ = seen(tmp_path, config, "nothing", OTHER)
    wanted = next(file for file in expected(config, OTHER).files if file.path == "/etc/lvm/lvmlocal.conf")
    world.tool("lvmconfig", f"echo use_devicesfile={used}")
    world.write("/etc/lvm/devices/system.devices", DEVICES.format(name=listed))
    assert facts(world, expected(config, OTHER))["files"][0] is L.UP, "lvmlocal.conf turns it off"
    world.write(wanted.path, wanted.text.replace("\tuse_devicesfile = 0\n", ""))
    found, words = facts(world, expected(config, OTHER))["files"]
    assert found is L.FAILED
    assert ("LVM uses only the disks that it lists (/dev/sda3), and ignores the filter" in words) is is_named
    assert ("cluster.toml cannot keep this list: --apply-config turns it off" in words) is is_named


def test_the_filter_for_an_older_lvm_is_as_it_should_be(tmp_path: Path, config: Config) -> None:
    world, _ = seen(tmp_path, config, "nothing", OTHER)
    path = "/etc/lvm/lvmlocal.conf"
    wanted = next(file for file in expected(config, OTHER).files if file.path == path)
    world.write(path, wanted.text.replace("\tuse_devicesfile", "\t# use_devicesfile"))
    assert facts(world, expected(config, OTHER))["files"][0] is L.UP, (
        "as it is written for an LVM that knows of no such file"
    )


def test_smbd_runs_under_either_name_of_its_unit(tmp_path: Path, config: Config) -> None:
    world, _ = seen(tmp_path, config, "nothing", OTHER)
    assert facts(world, expected(config, OTHER))["samba"][0] is L.DOWN
    world.write("/sys/fs/cgroup/system.slice/smb.service/cgroup.procs", "812\n")  # Fedora's
    assert facts(world, expected(config, OTHER))["samba"] == (L.STARTING, "smbd runs, and does not listen on port 445")
    world.write("/proc/net/tcp", "   0: 00000000:01BD 00000000:0000 0A 00000000:00000000\n")
    assert facts(world, expected(config, OTHER))["samba"][0] is L.UP
