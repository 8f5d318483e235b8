"""A pair that somebody else has made keeps its boot and its files, so the advice may not count on `up` or cluster.toml."""

from __future__ import annotations

import json

import pytest

from fixtures.obedient import sources
from fixtures.obedient.administrator import End
from tests.sim.found_pair_support import DISK, walk_after

ONE, OTHER = "linux-nas01", "linux-nas02"


def test_drbd_at_boot_is_one_finding_whose_command_ends_it():
    async def act(_, typed):
        (found,) = json.loads((await typed("check", "--json")).out)
        assert (found["code"], found["advice"]["machine"]) == ("starts-at-boot", ONE)
        assert found["advice"]["argv"] == ["systemctl", "disable", "drbd.service"]
        up = await typed("up")
        assert up.code == 0
        assert "Down" not in up.out + up.err

    walk = walk_after("by hand, DRBD 8.4/drbd.service is enabled on the first node", act, sources.check)
    assert (walk.end, len(walk.steps)) == (End.HEALTHY, 1)


@pytest.mark.parametrize(
    ("pair", "path", "line"),
    [
        ("by hand, DRBD 8.4", "/etc/drbd.d/fileserver.res", 8),
        ("by hand with policies, DRBD 9", "/etc/drbd.d/all.res", 2),
    ],
)
def test_a_renamed_disk_is_named_with_the_line_to_correct(pair, path, line):
    async def act(terminal, typed):
        files = terminal.world.machines[1].files
        files.rename(DISK, "/dev/vg0/other")
        for command in ("status", "up", "check"):
            done = await typed(command)
            assert f"{DISK} does not exist" in done.out + done.err
            assert f"`disk` in {path}:{line} on {OTHER}" in done.out + done.err
        assert f"disk {DISK};" in files.read(path).splitlines()[line - 1]
        files.rename("/dev/vg0/other", DISK)
        files.symlink(DISK, "/dev/vg0/other")
        lines = files.read(path).splitlines(keepends=True)
        lines[line - 1] = lines[line - 1].replace(DISK, "/dev/vg0/other")
        files.write(path, "".join(lines))
        assert (done := await typed("up")).code == 0, done

    assert walk_after(f"{pair}/`drbdadm down r0` on the second node", act, sources.status).end is End.HEALTHY
