"""Sizes: the arithmetic of DRBD's metadata, and what the tools of each file system print."""

from __future__ import annotations

import os
import subprocess

import pytest

from fixtures.sim.drbd.text import usable
from orchestrator.drbd.room import parse_room
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.sizes import Room, ThinPool, disk_kib_for_data, internal_metadata_kib, unused_disk_kib

SIZES_KIB = (12 * 2**10, 2**20, 2**20 + 4, 20 * 2**30)
SHOWN = """
        volume 0 {
            device			minor 1;
            disk {
                size            	0s; # bytes, default
            }
        }
        volume 1 {
            device			minor 12;
            disk {
                size            	40960s; # bytes
            }
        }
"""
XFS = """\
meta-data=/dev/drbd1             isize=512    agcount=4, agsize=20480 blks
         =                       sectsz=512   attr=2, projid32bit=1
data     =                       bsize=4096   blocks=81920, imaxpct=25
naming   =version 2              bsize=4096   ascii-ci=0, ftype=1, parent=0
log      =internal log           bsize=4096   blocks=16384, version=2
"""
BTRFS = "total_bytes\t\t999999999\ndev_item.total_bytes\t335544320\ndev_item.bytes_used\t92274688\n"
EXT4 = "Block count:              327680\nReserved block count:     16384\nBlock size:               1024\n"


@pytest.mark.parametrize("kib", SIZES_KIB)
def test_the_metadata_is_as_large_as_that_of_the_simulated_drbd(kib):
    assert kib - internal_metadata_kib(kib, 1) == usable(kib)


@pytest.mark.parametrize("kib", SIZES_KIB)
def test_the_size_for_some_data_is_the_least_that_will_do(kib):
    disk = disk_kib_for_data(kib, 1)
    assert usable(disk - 1024) < kib <= usable(disk)


@pytest.mark.parametrize("kib", SIZES_KIB)
def test_the_metadata_for_31_peers_is_no_unused_room(kib):
    device = kib - internal_metadata_kib(kib, 31)
    assert (unused_disk_kib(kib, device), unused_disk_kib(kib * 2, device)) == (0, kib * 2 - device)


def test_a_limit_counts_for_its_own_volume():
    assert [parse_room("", SHOWN, minor).limited for minor in (1, 12, 2)] == [False, True, False]


def test_a_thin_volume_has_no_limit_and_a_size_that_was_not_read_is_unknown():
    assert parse_room("below vg0|r0|0|pool\ndata LVM2_member \nphysical \n", "", 1) == Room(
        logical_volume="vg0/r0", data_kind="LVM2_member", pool=ThinPool("vg0/pool", None, 0)
    )


@pytest.mark.parametrize(
    ("kind", "tool", "printed", "kib"),
    [
        ("xfs", "xfs_info", XFS, "327680"),
        ("btrfs", "btrfs", BTRFS, "327680"),
        ("ext4", "dumpe2fs", EXT4, "327680"),
        ("ext4", "dumpe2fs", "Couldn't find valid filesystem superblock.\n", ""),
        ("vfat", "dumpe2fs", EXT4, ""),
    ],
)
def test_the_size_of_a_file_system_is_read_from_its_tool(tmp_path, kind, tool, printed, kib):
    (tmp_path / tool).write_text(f"#!/bin/sh\ncat <<'END'\n{printed}END\n")
    (tmp_path / tool).chmod(0o755)
    script = f"{read_scripts('drbd/look_room.sh')}\nfile_system_kib {kind} device place"
    env = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    assert subprocess.run(["sh", "-c", script], env=env, capture_output=True, text=True, timeout=60).stdout == kib
