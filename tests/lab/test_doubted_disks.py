"""A disk that comes back with old metadata, or cannot hold the file system, on real kernels. Both disks are compared
byte by byte at the end."""

from __future__ import annotations

import pytest
from attrs import evolve

from fixtures.lab import LabSpec
from fixtures.lab.notes import WHERE, install
from tests.lab.cluster import DISK, N1, N2, Cluster, booted
from tests.lab.kinds import PLAIN_SAMBA, on_pair
from tests.lab.service_pair import ServicePair
from tests.lab.stack_cluster import MOUNT, SPEC
from tests.lab.typed_advice import type_advice

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]
VOLUME, LOOP = "/dev/vg0/r0", "/dev/loop7"
SAME = "Both copies of the data are the same"
RENEW = f"lvremove -y {VOLUME} && lvcreate -y -Wn -Zn -L {{}}M -n r0 vg0"
SPOIL = f"dd if=/dev/urandom of={VOLUME} bs=1M seek=20 count=20 conv=fsync"


@pytest.fixture(scope="module")
def serving(tmp_path_factory):
    folder = tmp_path_factory.mktemp("doubted")
    with booted(folder / "lab", evolve(LabSpec(), nodes=2, disk=192, memory=400)) as lab:
        install(lab)
        pair = ServicePair(lab, folder, {f'disk = "{DISK}"': f'disk = "{VOLUME}"'})
        pair.both(f"modprobe loop; vgcreate -y -s 1M vg0 {DISK} && lvcreate -y -L 64M -n r0 vg0")
        pair.up()
        fill(pair, WHERE)
        yield pair


def fill(pair: Cluster, folder: str) -> None:
    assert pair.sh(N1, f"head -c 30M /dev/urandom >{folder}/file && sync") == ""


def must(pair: Cluster, node: str, script: str) -> None:
    done = pair.lab.run(node, "sh", stdin=script, timeout=300)
    assert done.returncode == 0, done


def is_copied_anew_by_up(pair: Cluster) -> bool:
    said = pair.up()
    print(said.out, said.err)
    assert "compare samples" in said.out + said.err
    return "mark the copy as unusable" in said.out + said.err


def assert_disks_are_equal(pair: Cluster, disk: str = VOLUME, folder: str = WHERE, mib: int = 63) -> None:
    must(pair, N1, f"fsfreeze -f {folder}")
    try:
        sums = pair.both(f"dd if={disk} bs=1M count={mib} iflag=direct 2>/dev/null | md5sum")
    finally:
        pair.sh(N1, f"fsfreeze -u {folder}")
    assert sums[N1] == sums[N2]
    assert SAME in pair.run("status").out


# It comes first, because the lab of `serving` stays up until the end of the file.
@on_pair(PLAIN_SAMBA)
def test_where_both_serve_a_disk_without_its_head_is_copied_anew(own_copy):
    pair = own_copy
    pair.up()
    fill(pair, MOUNT)
    before = pair.sh(N1, f"md5sum <{MOUNT}/file")
    assert pair.run("down", "--node", N2).code == 0
    must(pair, N2, f"blkdiscard -fz -l {SPEC.disk - 1}M {DISK}")
    assert is_copied_anew_by_up(pair)
    assert pair.sh(N2, f"md5sum <{MOUNT}/file") == before
    pair.assert_both_primary()


def test_a_wiped_volume_that_gets_its_old_end_back_is_copied_anew(serving):
    must(serving, N2, f"drbdadm detach r0 && {RENEW.format(60)}")
    assert serving.run("wipe", "r0", N2, "--yes").code == 0
    assert "new-disk-fits" in serving.up(code=3).err
    must(serving, N2, f"lvextend -L 64M {VOLUME} && blkid -p {VOLUME} | grep drbd")
    assert "was wiped" in serving.run("status").out
    assert is_copied_anew_by_up(serving)
    assert_disks_are_equal(serving)


def test_a_new_volume_with_the_old_head_and_metadata_is_copied_anew(serving):
    must(serving, N2, f"drbdadm down r0 && {RENEW.format(64)} && {SPOIL}")
    assert is_copied_anew_by_up(serving)
    assert_disks_are_equal(serving)


def test_a_disk_without_its_head_is_copied_anew_although_the_node_has_no_record(serving):
    must(serving, N2, f"drbdadm detach r0 && rm -r /var/lib/orchestrate/disks && blkdiscard -fz -l 64K {VOLUME}")
    assert is_copied_anew_by_up(serving)
    assert_disks_are_equal(serving)


def test_a_new_volume_with_all_the_data_needs_no_copy_and_never_starts_alone(serving):
    assert serving.run("down").code == 0
    must(serving, N1, RENEW.format(64))
    must(serving, N2, f"lvchange -an {VOLUME}")
    assert serving.run("up").code != 0
    assert "ds:UpToDate" not in serving.proc(N1)
    must(serving, N2, f"lvchange -ay {VOLUME}")
    assert not is_copied_anew_by_up(serving)
    assert serving.run("move", "notes", "--to", N1).code == 0
    assert_disks_are_equal(serving)


def test_a_spoilt_disk_that_was_attached_by_hand_does_not_serve(serving):
    must(serving, N2, f"drbdadm detach r0 && {RENEW.format(64)} && {SPOIL} && drbdadm attach r0")
    serving.until(serving.whole, "DRBD calls both disks UpToDate")
    assert SAME not in serving.run("status").out
    moved = serving.run("move", "notes")
    assert (moved.code, "new-disk-new-metadata" in moved.err, serving.serves()) == (3, True, [N1]), moved
    assert "differs from the other disk" in type_advice(serving, serving.up(code=3).err)
    serving.up()
    assert_disks_are_equal(serving)


def test_an_enlarged_disk_is_compared(serving):
    must(serving, N2, f"drbdadm down r0 && lvextend -L 68M {VOLUME} && {SPOIL}")
    assert is_copied_anew_by_up(serving)
    assert_disks_are_equal(serving)


def test_disks_whose_old_end_cannot_be_read_are_not_offered_for_a_wipe(serving):
    before = serving.sh(N1, f"md5sum <{WHERE}/file")
    assert serving.run("down").code == 0
    serving.both(f"lvextend -L 72M {VOLUME}; mount --bind /bin/false $(command -v losetup)")
    try:
        assert "wipe" not in serving.run("status").out
        assert "wipe-unused-only" in serving.run("wipe", "r0", N2, "--yes").err
        for _ in (N1, N2):
            assert "apply-al" in type_advice(serving, serving.up(code=3).err)
        serving.up()
    finally:
        serving.both("umount $(command -v losetup)")
    assert serving.run("move", "notes", "--to", N1).code == 0
    assert serving.sh(N1, f"md5sum <{WHERE}/file") == before


def test_a_node_with_sectors_larger_than_the_blocks_is_not_ready(serving):
    must(serving, N2, f"drbdadm down r0 && lvcreate -y -L 72M -n wide vg0 && losetup -b 4096 {LOOP} /dev/vg0/wide")
    serving.changes = {f'disk = "{DISK}"': f'disks = {{{N1} = "{VOLUME}", {N2} = "{LOOP}"}}'}
    serving.resource("accept_mixed_sectors = true")
    seen = f"{N2} cannot mount the file system, whose blocks have 1024 bytes, on sectors of 4096 bytes"
    print(serving.run("up", "--apply-config"))
    for command in (("status",), ("check",), ("move", "notes")):
        said = serving.run(*command)
        print(said.out, said.err)
        assert seen in " ".join((said.out + said.err).split())
    assert (said.code, "stop" in said.out, serving.serves()) == (3, False, [N1])
