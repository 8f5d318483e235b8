"""Disks of pairs that somebody made or changed by hand: enlarged while DRBD was down, and known under another minor."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.lab.cluster import DISK, N1, N2, Cluster

MARKS = "ls /var/lib/orchestrate/touched 2>/dev/null"


@pytest.fixture
def on_lvm(cluster: Cluster) -> Iterator[Cluster]:
    """r0 stands on a logical volume of 16 MiB."""
    made = cluster.both(
        f"{{ vgcreate -y vg0 {DISK} && lvcreate -y -Wn -Zn -L 16M -n r0 vg0 && "
        "dd if=/dev/zero of=/dev/vg0/r0 bs=1M count=16; } 2>&1; echo code $?"
    )
    assert all(said.endswith("code 0\n") for said in made.values()), made
    cluster.changes[f'disk = "{DISK}"'] = 'disk = "/dev/vg0/r0"'
    yield cluster
    cluster.both("drbdadm secondary r0; drbdadm down r0; vgremove -ff -y vg0")


def test_a_disk_that_was_enlarged_while_drbd_was_down(on_lvm: Cluster) -> None:
    """`drbdmeta` finds nothing then; DRBD moves its metadata when it attaches the disk, and nothing is copied over the
    old data."""
    on_lvm.up()
    on_lvm.sh(N1, "printf kept | dd of=/dev/drbd1 bs=4096 seek=7 conv=fsync 2>/dev/null")
    assert on_lvm.run("down").code == 0
    grown = on_lvm.sh(N2, "lvextend -L 40M /dev/vg0/r0; drbdmeta - v08 /dev/vg0/r0 internal get-gi; echo code $?")
    assert "code 1\n" in grown, grown
    said = on_lvm.run("status").out
    assert "disk enlarged" in said
    assert N2 in said
    assert on_lvm.sh(N2, "ls /sys/class/block/dm-0/holders; losetup -a") == "", "a look leaves nothing behind"
    on_lvm.up()
    on_lvm.assert_dual_primary()
    assert on_lvm.both("dd if=/dev/drbd1 bs=4096 skip=7 count=1 2>/dev/null | head -c 4") == {N1: "kept", N2: "kept"}


@pytest.mark.long
def test_a_pair_that_runs_under_another_minor(pair: Cluster) -> None:
    """DRBD itself has the disk: that is said, nothing is distrusted, and an earlier version's mark about it is
    cleared."""
    pair.changes["minor = 1\n"] = "minor = 6\n"
    for words in ("up", "down"):
        refused = pair.run(words)
        assert refused.code == 3, refused
        assert "rule right-device" in refused.err
        assert "write minor = 1 in [resource.r0]" in refused.err
    assert pair.both(MARKS) == {N1: "", N2: ""}
    pair.changes = {}
    pair.both("mkdir -p /var/lib/orchestrate/touched; : >/var/lib/orchestrate/touched/r0")
    assert "behind DRBD" not in pair.run("status").out
    pair.up()
    assert pair.both(MARKS) == {N1: "", N2: ""}
