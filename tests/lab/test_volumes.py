"""A pair that somebody made by hand: two volumes, one of them with its metadata on a device of its own."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.lab.cluster import DISK, N1, N2, Cluster

RESOURCE = """
resource r0 {
    net { verify-alg md5; }
    disk { c-plan-ahead 0; resync-rate 4M; }
    volume 0 { device /dev/drbd11; disk /dev/vg0/one; meta-disk internal; }
    volume 1 { device /dev/drbd12; disk /dev/vg0/two; meta-disk /dev/vg0/md; }
    on linux-nas01 { address 10.98.0.11:7799; }
    on linux-nas02 { address 10.98.0.12:7799; }
}
"""
MAKE = f"""
vgcreate -y vg0 {DISK} && for lv in one:16M two:16M md:4M; do lvcreate -y -Wn -Zn -L ${{lv#*:}} -n ${{lv%:*}} vg0; done
cat >/etc/drbd.d/r0.res <<'END'{RESOURCE}END
drbdadm create-md --force r0 </dev/null && drbdadm up r0 </dev/null
echo code $?
"""


@pytest.fixture
def by_hand(cluster: Cluster) -> Iterator[Cluster]:
    """Primary on the first node. cluster.toml has the resource's name and no disks."""
    made = cluster.both(MAKE)
    assert all("code 0\n" in said for said in made.values()), made
    cluster.until(lambda: "cs:Connected" in cluster.sh(N1, "cat /proc/drbd"), "the two are connected")
    cluster.sh(N1, "drbdadm primary --force r0")
    cluster.until(lambda: copied(cluster) == 2, "both volumes are copied")
    text = cluster.lab.config_path.read_text()
    cluster.changes[text[text.index("[resource.r0]") :]] = "[resource.r0]\nprimaries = 1\n"
    yield cluster
    cluster.both("drbdadm secondary r0; drbdadm down r0; vgremove -ff -y vg0")


def copied(cluster: Cluster) -> int:
    """How many volumes are whole on both nodes."""
    return cluster.sh(N1, "cat /proc/drbd").count("ds:UpToDate/UpToDate")


def test_it_is_known_taken_down_and_brought_up(by_hand: Cluster) -> None:
    seen = by_hand.state()
    assert (seen["state"], [one["state"] for one in seen["volumes"].values()]) == ("Primary", ["Primary", "Primary"])
    assert by_hand.run("plan").code == 0, "nothing is to be done"
    file = by_hand.sh(N1, "cat /etc/drbd.d/r0.res")
    assert by_hand.run("verify", "r0", "--json").json()["volumes"].keys() == {"0", "1"}
    assert by_hand.run("down").code == 0
    assert by_hand.both("grep -c cs: /proc/drbd") == {N1: "0\n", N2: "0\n"}
    assert by_hand.state()["state"] == "Down"
    by_hand.up()
    assert copied(by_hand) == 2
    assert by_hand.sh(N1, "cat /etc/drbd.d/r0.res") == file, "the file is its owner's"


@pytest.mark.long
def test_one_volume_that_lost_its_disk_is_attached_and_copied(by_hand: Cluster) -> None:
    by_hand.sh(N2, "drbdadm detach r0/1")
    by_hand.sh(N1, "head -c 8M /dev/urandom | dd of=/dev/drbd12 bs=1M conv=fsync 2>/dev/null")
    seen = by_hand.state()
    assert (seen["state"], [one["state"] for one in seen["volumes"].values()]) == ("Degraded", ["Primary", "Degraded"])
    assert "volume 1 is Degraded" in by_hand.run("status").out
    by_hand.up()
    steps = [record["key"] for record in by_hand.records() if record["kind"] == "intent"]
    assert steps == [f"attach:volume-1:r0:{N2}"]
    assert copied(by_hand) == 2
    sums = by_hand.both("dd if=/dev/vg0/two bs=1M count=8 iflag=direct 2>/dev/null | sha256sum")
    assert sums[N1] == sums[N2]


@pytest.mark.long
def test_a_resync_of_one_volume_is_shown(by_hand: Cluster) -> None:
    by_hand.sh(N2, "drbdadm disk-options --resync-rate=250K r0/0; drbdadm invalidate r0/0")
    seen = by_hand.state()
    assert (seen["state"], [one["state"] for one in seen["volumes"].values()]) == ("Syncing", ["Syncing", "Primary"])
    by_hand.sh(N2, "drbdadm adjust r0")
    by_hand.up()
    assert copied(by_hand) == 2


@pytest.mark.long
def test_a_new_disk_with_the_metadata_of_the_old_one_is_copied_anew(by_hand: Cluster) -> None:
    by_hand.sh(N1, "mkfs.ext4 -q /dev/drbd12 && mount /dev/drbd12 /mnt")
    try:
        by_hand.sh(N2, "drbdadm detach r0/1 && blkdiscard -fz /dev/vg0/two")
        said = by_hand.up()
        assert "its samples differ" in said.out + said.err, said
    finally:
        by_hand.sh(N1, "umount /mnt")
    sums = by_hand.both("dd if=/dev/vg0/two bs=1M count=15 iflag=direct 2>/dev/null | sha256sum")
    assert sums[N1] == sums[N2]
