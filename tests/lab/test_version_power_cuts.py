"""A node that serves a writing client loses its power while a version is taken, restored or deleted, in both layouts."""

from __future__ import annotations

import pytest

from fixtures.lab.layout import CLIENT
from fixtures.torture.versioned_server import SUSPENDED
from orchestrator.subjects.versions.paths import format_time
from orchestrator.subjects.versions.places import version_folder
from tests.bench.shares_pairs import MOUNT
from tests.lab.cluster import N1, N2
from tests.lab.kinds import in_both_layouts
from tests.lab.office import until
from tests.lab.power_cut_support import (
    FAILED,
    WAIT,
    held_command,
    start_writer,
    switch_on_and_wait,
)
from tests.lab.service_events import other
from tests.lab.versions_support import listed, run_well, take

pytestmark = [in_both_layouts, pytest.mark.long, pytest.mark.timeout(3600)]

WAITING_PROGRAMS = {
    # the snapshot is there, and the file system is still frozen
    "lvcreate": f'/usr/sbin/lvcreate "$@" || exit; {WAIT}',
    # the file system is thawed, and the snapshot does not count yet
    "lvrename": f'{WAIT}; exec /usr/sbin/lvrename "$@"',
    # the restored file has its old time, and its content may be only in memory
    "sync": f'if grep -qzx restore /proc/$PPID/cmdline; then {WAIT}; fi; exec /usr/bin/sync "$@"',
    # the version is unmounted, and LVM still has it
    "lvremove": f'{WAIT}; exec /usr/sbin/lvremove "$@"',
}


@pytest.fixture
def pair(own_copy):
    run_well(own_copy, "versions", "delete", "--all", "--yes")
    return own_copy


def checksum(pair, node, top=MOUNT):
    return pair.lab.run(node, f"md5sum <{top}/files/large", check=True, timeout=300).stdout


def cut_power_at(pair, writer, program, *words, node="", codes=FAILED):
    """Returns the node that was off, when it is back."""
    node = node or pair.serving()
    with held_command(pair, ("versions", *words), node, program, WAITING_PROGRAMS[program], codes):
        pair.lab.power_off(node)
    print(f"the client waited for {writer.longest_pause():.1f} s")
    switch_on_and_wait(pair, node)
    until(lambda: "_new" not in "".join(pair.both("lvs").values()), "no unfinished snapshot is left")
    until(lambda: not any(pair.both(SUSPENDED).values()), "no device is suspended")
    return node


def test_the_power_is_cut_at_each_step(pair):
    writer = start_writer(pair)
    wanted, at = checksum(pair, pair.serving()), take(pair)
    both_serve = pair.both_serve

    cut_power_at(pair, writer, "lvcreate", "take", node=N1 if both_serve else "")  # the first one freezes
    until(lambda: listed(pair) == {at: [N1, N2]}, "only the confirmed version is listed")

    lost = cut_power_at(pair, writer, "lvrename", "take", codes=(0,))
    until(lambda: listed(pair)[at] == [N1, N2], "both nodes have the first version")
    ((second, nodes),) = (one for one in listed(pair).items() if one[0] != at)
    assert nodes == [other(lost)]
    assert checksum(pair, other(lost), version_folder("files", second)) == wanted

    pair.lab.run(CLIENT, "dd if=/dev/zero of=/mnt/large bs=1M count=20 conv=notrunc,fsync", check=True, timeout=300)
    damaged = checksum(pair, pair.serving())
    assert damaged != wanted
    restore = ("restore", "files/large", "--at", format_time(at), "--yes")
    cut_power_at(pair, writer, "sync", *restore, node=other(lost) if both_serve else "")  # it has most versions
    before_restore = max(listed(pair))
    until(lambda: listed(pair)[before_restore] == listed(pair)[at] == [N1, N2], "both nodes have their versions")
    run_well(pair, "versions", *restore)
    assert checksum(pair, pair.serving()) == wanted

    delete = ("delete", format_time(at), "--yes")
    lost = cut_power_at(pair, writer, "lvremove", *delete)
    until(lambda: lost in listed(pair).get(at, ()), "the version that was not deleted is back")
    assert checksum(pair, lost, version_folder("files", at)) == wanted
    run_well(pair, "versions", *delete)
    until(lambda: at not in listed(pair), "the version has gone")

    assert {checksum(pair, node, version_folder("files", before_restore)) for node in (N1, N2)} == {damaged}
    assert checksum(pair, pair.serving()) == wanted
    writer.assert_nothing_is_lost(pair.serving())
