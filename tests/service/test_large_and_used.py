"""The layers' scripts on this machine's kernel, with a large disk, much to write, and a mount point that has files."""

from __future__ import annotations

import shutil

import pytest

from orchestrator.layers.state_reader_helpers import parse_mount_point_files
from orchestrator.probes import as_found
from orchestrator.text.output_sections import OutputSections
from tests.service import mount_script_support
from tests.service.scripts_support import SCRIPT, run

pytestmark, node = mount_script_support.pytestmark, mount_script_support.node
SIZE = 15 * 10**12


@pytest.mark.parametrize("kind", ["ext4", "xfs", "btrfs"])
def test_mkfs_on_15_tb_discards_nothing_and_writes_little(tmp_path, kind):
    if shutil.which(f"mkfs.{kind}") is None:
        pytest.skip(f"mkfs.{kind} is not installed")
    disk = tmp_path / "disk"
    with disk.open("wb") as file:
        file.truncate(SIZE)
    loop = run("losetup", "-f", "--show", str(disk)).strip()
    try:
        stat = f"cat /sys/class/block/{loop.removeprefix('/dev/')}/stat"
        said = run("sh", "-c", f"{SCRIPT}\n{stat}; format_device {loop} {kind} {SIZE // 512} 4096 >&2 && {stat}")
        assert run("blkid", "-p", "-o", "value", "-s", "BLOCK_SIZE", loop) == "4096\n"
    finally:
        run("losetup", "-d", loop)
        disk.unlink()
    before, after = ([int(word) for word in line.split()] for line in said.splitlines()[:2])
    written_mib, discarded = (after[6] - before[6]) // 2048, after[13] - before[13]
    print(f"{kind}: {written_mib} MiB")
    assert (0 < written_mib < 500, discarded) == (True, 0)


@pytest.mark.parametrize(("counter", "code"), [("date +%N", "0"), ("echo 7", "1")])
def test_a_command_outlasts_its_limit_only_while_its_device_is_written_to(node, counter, code):
    said = node.call(f"sectors_written() {{ {counter}; }}; while_writing $D 1 sleep 4; echo $?", mounted=False)
    assert said.split()[-1] == code


WRITTEN = "sectors_written $(losetup -n -O NAME -j $T/disk); echo"
DIRTY = "FLUSH_FROM_KIB=0; head -c 20M /dev/zero >$M/large"


def test_dirty_pages_are_on_the_disk_before_a_unit_is_stopped(node):
    before, at_stop = node.call(f"service() {{ {WRITTEN}; }}; {WRITTEN}; {DIRTY}; stop_units $M web").split()
    assert int(at_stop) - int(before) >= 20 * 2048


@pytest.mark.parametrize(
    ("state", "last"),
    [
        ("FLUSH_FROM_KIB=999999999", "stop web"),
        ("is_suspended() { :; }", "stop web"),
        ("FLUSH_STALL_SECONDS=1", "so nothing was stopped"),
    ],
)
def test_no_stop_waits_for_a_flush_that_is_needless_or_cannot_end(node, state, last):
    said = node.call(f'service() {{ echo "$@"; }}; flush() {{ sleep 600; }}; {DIRTY}; {state}; stop_units $M web')
    assert said.strip().endswith(last)


@pytest.mark.parametrize("mounted", [False, True])
def test_files_in_a_mount_point_are_listed_and_those_of_the_mount_are_not(node, tmp_path, mounted):
    (tmp_path / "at/empty").mkdir(parents=True)
    for name in (".a b", "x\n==end 1"):
        (tmp_path / "at" / name).touch()
    served = "touch $M/served; " if mounted else ""
    said = node.call(f"{as_found.SCRIPT}\n{served}look_hidden_files $M; say end 1", mounted=mounted)
    files = parse_mount_point_files(OutputSections.parse(said), node.where)
    assert str(files) == "(a name with control characters), .a b"
