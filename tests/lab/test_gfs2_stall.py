"""Which kernels stand still when a large file is deleted on GFS2. No cluster runs, and none of our code.

A deletion reserves as many blocks of the journal as the file has, up to four fifths (sweep_bh_for_rgrps in
fs/gfs2/bmap.c). While it waits for two fifths or more, `gfs2_logd` does not sleep (gfs2_jrnl_flush_reqd in
fs/gfs2/log.c). A kernel with one processor that never preempts then runs nothing else.
"""

import pytest

from fixtures.lab import LabError, LabSpec
from fixtures.lab.layout import GFS2_PACKAGES
from tests.lab.cluster import N1, booted

pytestmark = pytest.mark.timeout(3600)
ON_QEMU = LabSpec(nodes=1, flavour="office", packages=GFS2_PACKAGES, qemu=True, processors=1)
PREEMPTION = "uname -v; dmesg | grep -i 'preempt'"
PLAIN_GFS2 = """
cd /var/tmp && truncate -s 300M gfs2.img && mkfs.gfs2 -q -O -p lock_nolock -j 1 -J {journal_mib} gfs2.img >/dev/null || exit
mkdir -p /mnt/gfs2 && mount -t gfs2 -o loop gfs2.img /mnt/gfs2 || exit
python3 - <<'END' || exit
import os

def save(name, size):
    with open(f"/mnt/gfs2/{{name}}", "wb", buffering=0) as file:
        file.write(bytes(size))
        os.fsync(file)

for others in range(60, 300, 20):  # they fill the journal, so that the deletion has to wait for room in it
    save("large", {file_mib} << 20)
    for number in range(others):
        save(f"small{{number}}", 100)
    os.unlink("/mnt/gfs2/large")
    os.sync()
END
umount /mnt/gfs2 && rm gfs2.img
"""


def delete(lab, seconds, **sizes):
    lab.run(N1, "sh", stdin=PLAIN_GFS2.format(**sizes), timeout=seconds, check=True)


@pytest.mark.release_kernel
def test_the_labs_kernel_of_the_release_stands_still(tmp_path):
    with booted(tmp_path / "lab", LabSpec(nodes=1, memory=700, flavour="full")) as lab:
        assert "PREEMPT" not in lab.run(N1, PREEMPTION).stdout
        delete(lab, 300, file_mib=1, journal_mib=8)
        with pytest.raises(LabError, match=r"no answer|ended with 255"):  # ssh may give the silent machine up first
            delete(lab, 120, file_mib=20, journal_mib=8)
        assert not lab.status().nodes[0].ssh
        lab.power_off(N1)


@pytest.mark.long_run
def test_debians_kernel_for_servers_does_not(tmp_path):
    with booted(tmp_path / "lab", ON_QEMU) as lab:
        print(lab.run(N1, f"uname -r; {PREEMPTION}").stdout)
        for _ in range(2):
            delete(lab, 900, file_mib=20, journal_mib=8)
        assert "soft lockup" not in lab.run(N1, "dmesg", check=True).stdout
