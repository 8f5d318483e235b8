"""A record on a node reaches the disk without a flush of all file systems, which would wait for a mount whose IO is
frozen."""

from __future__ import annotations

import subprocess

import pytest

from orchestrator.node.steps import SCRIPT

GNU = "  -d, --data             sync only file data, no unneeded metadata\nFull documentation <https://www.gnu.org/software/coreutils/sync>"
RUST = "  -d, --data         sync only file data, no unneeded metadata (Linux only)"
OLD = "Force changed blocks to disk, update the super block.\nGNU coreutils online help: <http://www.gnu.org/software/coreutils/>"


@pytest.mark.parametrize(
    ("says", "called"),
    [
        (GNU, ["sync record ."]),
        (RUST, ["sync --data record ."]),
        (OLD, ["dd if=/dev/null of=record conv=notrunc,fsync"]),
    ],
    ids=["GNU", "Rust", "GNU before 8.24"],
)
def test_each_kind_of_sync_is_given_the_files_in_its_own_way(tmp_path, says, called):
    for tool in ("sync", "dd"):
        (tmp_path / tool).write_text(
            f'#!/bin/sh\nif [ "$1" = --help ]; then echo "{says}"; else echo "{tool} $*"; fi\n'
        )
        (tmp_path / tool).chmod(0o755)
    done = subprocess.run(
        ["sh", "-c", f"{SCRIPT}\nsync record ."],
        cwd=tmp_path,
        env={"PATH": f"{tmp_path}:/usr/bin:/bin"},
        capture_output=True,
        text=True,
        check=True,
    )
    assert done.stdout.splitlines() == called
