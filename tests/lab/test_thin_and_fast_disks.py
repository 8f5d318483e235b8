"""A pair on thin volumes whose pool fills its group: settings for fast disks, backups, and a verify that is left."""

from __future__ import annotations

import re
import signal

import pytest

from fixtures.lab import LabSpec
from tests.lab.cluster import DISK, N1, N2, Cluster, booted

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]
THIN = f"""set -e; modprobe dm-thin-pool; echo 'global {{ thin_check_executable = "" }}' >/etc/lvm/lvmlocal.conf
vgcreate -s 1M vg-0 {DISK}; lvcreate -l 100%FREE -T vg-0/pool; lvcreate -V 64M -T vg-0/pool -n r0; echo made"""
USUAL = ("primaries = 1", 'verify_alg = "crc32c"', "ping_timeout = 100")
TUNED = ("al_extents = 6433", "max_epoch_size = 20000", 'sndbuf_size = "10M"', 'rcvbuf_size = "2M"')
BACKUP = ("backup", "r0", "--freeze", "120", "--")


@pytest.fixture(scope="module")
def thin(tmp_path_factory):
    folder = tmp_path_factory.mktemp("thin")
    with booted(folder / "lab", LabSpec(disk=160)) as lab:
        pair = Cluster(lab, folder, {f'"{DISK}"': '"/dev/vg-0/r0"'})
        for said in pair.both(THIN).values():
            assert "made\n" in said, said
        pair.resource(*USUAL)
        pair.up()
        assert not pair.sh(N1, "mkfs.ext4 -q -E nodiscard /dev/drbd1 && mount /dev/drbd1 /mnt && echo kept >/mnt/file")
        yield pair


def assert_kernels_have(pair, **wanted):
    for said in pair.both("drbdsetup show --show-defaults r0").values():
        runs = dict(re.findall(r"(\S+)\s+(\w+);", said))
        assert {key: runs[key.replace("_", "-")] for key in wanted} == wanted


def test_settings_reach_the_running_kernels_and_leave_with_their_keys(thin):
    thin.resource(*USUAL, *TUNED, "disk_flushes = false", "md_flushes = false")
    thin.changes["max_buffers = 8000"] = 'max_buffers = 80000\nrs_discard_granularity = "4K"'
    assert "orchestrate up --yes" in thin.up(code=3).err
    thin.up("--yes")
    assert_kernels_have(thin, al_extents="6433", max_epoch_size="20000", sndbuf_size="10485760", disk_flushes="no")
    assert thin.run("plan").code == 0
    thin.resource(*USUAL)
    thin.up()
    assert_kernels_have(thin, al_extents="1237", rcvbuf_size="0", disk_flushes="yes", md_flushes="yes")


def test_a_verify_that_was_left_is_taken_up_again(thin):
    thin.both("drbdsetup disk-options 1 --resync-rate=250K")
    with thin.start("verify", "r0") as first:
        thin.until(lambda: "VerifyS" in thin.proc(N2), "it has begun")
        first.send_signal(signal.SIGINT)
        assert "DRBD goes on" in first.communicate(timeout=120)[1]
    assert first.returncode == 130
    with thin.start("verify", "r0") as second:
        assert any("Waiting for its result" in line for line in second.stderr)
        thin.both("drbdsetup disk-options 1 --resync-rate=400M")
        assert "0 blocks differ" in second.communicate(timeout=300)[0]


def test_the_snapshot_of_a_thin_volume_lies_in_its_pool(thin):
    said = thin.run(*BACKUP, "sh", "-c", "cat file; lvs --noheadings -o pool_lv vg-0/r0_orchestrate_backup")
    assert (said.code, said.out.split()) == (0, ["kept", "pool"]), said
    assert "backup" not in thin.sh(N2, "lvs")


def test_a_backup_ends_before_its_pool_is_full(thin):
    size, used = map(
        float, thin.sh(N2, "lvs --noheadings --nosuffix --units m -o lv_size,data_percent vg-0/pool").split()
    )
    thin.sh(N2, "lvcreate -V 200M -T vg-0/pool -n other")
    fill = f"dd if=/dev/urandom of=/dev/vg-0/other bs=1M count={int(size * (99.5 - used) / 100)} oflag=direct"
    try:
        said = thin.run(*BACKUP, "sh", "-c", f"{fill}; exec sleep 120")
        assert (said.code, "removed the snapshot" in said.err) == (4, True), said
        assert "backup" not in thin.sh(N2, "lvs")
        assert "backup-needs-room" in thin.run(*BACKUP, "true").err
    finally:
        thin.sh(N2, "lvremove -f vg-0/other")
    assert "UpToDate/UpToDate" in thin.proc(N1)
