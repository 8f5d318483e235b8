"""An NFS server on logical volumes above DRBD, made by hand: `init` finds it, and it moves
with its locks."""

from __future__ import annotations

import re

import pytest

from fixtures.lab import LabSpec
from fixtures.lab.config import cluster_toml
from fixtures.lab.notes import ADDRESS
from tests.lab.cluster import DISK, N1, N2, Cluster, booted, write_ssh_config

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]
ON_BOTH = f"""
echo 'devices {{ global_filter = [ "r|^{DISK}$|" ] }}' >/etc/lvm/lvmlocal.conf
printf '[nfsdcld]\\nstoragedir = /srv/files/nfs-state\\n[nfsd]\\nscope = files\\n' >>/etc/nfs.conf
echo '/srv/files/public 10.99.0.0/24(rw,fsid=0,no_root_squash,no_subtree_check)' >/etc/exports
echo '/dev/our-data/mail /srv/mail ext4 noauto 0 0' >>/etc/fstab
mkdir -p /srv/files /srv/mail; systemctl daemon-reload
"""
SERVE = f"""
vgcreate our-data /dev/drbd1
for name in files mail; do lvcreate -L 12M -n $name our-data; mkfs.ext4 -q /dev/our-data/$name; mount /dev/our-data/$name /srv/$name; done
mkdir /srv/files/public; systemctl start nfsdcld nfs-server; ip addr add {ADDRESS}/24 dev vec0
"""
CLIENT = f"""
mount -t nfs4 -o timeo=20 {ADDRESS}:/ /mnt; mkfifo /run/moved
(flock 9; echo before >&9; sync /mnt/file; : >/run/locked; read -r _ </run/moved; echo after >&9 && sync /mnt/file && : >/run/written
    read -r _ </run/moved) 9>/mnt/file </dev/null >/dev/null 2>&1 &
"""


def test_it_is_found_and_moves_with_the_locks_of_its_clients(tmp_path, monkeypatch):
    with booted(tmp_path / "lab", LabSpec(memory=400, disk=48, flavour="full")) as lab:
        lab.config_path.write_text(cluster_toml(lab.layout, LabSpec()))
        pair = Cluster(lab, tmp_path)
        pair.resource("primaries = 1")
        pair.up()
        pair.both(ON_BOTH)
        lab.run(N1, "sh -e", stdin=SERVE, check=True, timeout=300)
        write_ssh_config(lab, tmp_path, N1, N2)
        monkeypatch.setenv("HOME", str(tmp_path))
        pair.at = tmp_path / "cluster.toml"
        assert pair.run("init", N1, N2).code == 0
        written = re.sub(r"^#(?=\[service|\w+ = )", "", pair.at.read_text(), flags=re.MULTILINE)
        assert 'vg = "our-data"\nlv = "files"\nmount = "/srv/files"\n# /srv/mail is mounted' in written
        assert 'units = ["nfsdcld", "nfs-server"]' in written
        pair.at.write_text(written.replace("units = [", 'units = ["srv-mail.mount", '))
        pair.up()
        lab.run(N2, "sh -e", stdin=CLIENT, check=True, timeout=300)
        pair.until(lambda: "locked" in pair.sh(N2, "ls /run"), "the client has its lock", 150)

        said = pair.run("move", "files")

        assert said.code == 0, said.err
        assert pair.sh(N1, "dmsetup ls").strip() == "No devices found"
        assert "/srv/mail" in pair.sh(N2, "cat /proc/mounts; echo >/run/moved")
        pair.until(
            lambda: "written" in pair.sh(N2, "ls /run"), "it writes long before the grace period of 90 s is over"
        )
        assert pair.sh(N2, "cat /srv/files/public/file") == "before\nafter\n"
        assert "POSIX" in pair.sh(N2, "cat /proc/locks")
