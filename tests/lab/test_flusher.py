"""Ordinary events around the flusher. After each one, a confirmed rename is on the disk, and in the audit log's spool.

The disk is a file. A copy of that file is what a power cut would leave, because GFS2's own timer is held back.
"""

from __future__ import annotations

import itertools

import pytest

from fixtures.lab import LabSpec
from fixtures.lab.system import wait_until
from orchestrator.subjects.flusher.files import UNIT
from orchestrator.subjects.flusher.on_node import settings
from orchestrator.subjects.shares.section import ShareSection
from tests.lab.cluster import DISK, booted
from tests.lab.flusher_support import LabNode, install_flusher, mounted_sync, serve_as_on_gfs2, wait_until_fast
from tests.shares.samba_support import Samba

MOUNTS = FIRST, SECOND = "/srv/files/team/first", "/srv/files/team/second"
SHARES = {"team": ShareSection(write=["anna"])}
CONF = "/etc/samba/smb.conf"
MAKE = f"""
set -e
modprobe -a loop gfs2 cifs; mkfs.ext4 -q {DISK}; mount {DISK} /media; sysctl -q vm.dirty_writeback_centisecs=0
for name in first second; do
    truncate -s 48M /media/$name; mkfs.gfs2 -q -O -p lock_nolock -J 8 /media/$name
    mount --mkdir -o loop,noatime,acl,sync,commit=3000,statfs_quantum=3000,quota_quantum=3000 /media/$name /srv/files/team/$name
    install -d -o anna /srv/files/team/$name/folder; install -o anna /etc/hosts /srv/files/team/$name/folder/0
done
mount --mkdir -t cifs -o user=anna,password=word,cache=none,nolease,noserverino //127.0.0.1/team /run/client
"""
ON_DISK = """
cp /media/{0} /media/copy && mount -o loop,locktable=copy:{0} /media/copy /mnt && ls /mnt/folder
umount /mnt
"""


class Node:
    """Its client stays connected through all tests."""

    def __init__(self, samba):
        self.samba, self.sh, self.numbers = samba, samba.sh, itertools.count(1)

    def rename(self, after="true", *, top="/run/client", name="first"):
        """Return the new name, and the one that a power cut right after the rename would leave."""
        new = str(next(self.numbers))
        return new, self.sh(f"{after} && mv {top}/{name}/folder/* {top}/{name}/folder/{new} && {ON_DISK.format(name)}")

    def assert_safe(self, after="true", name="first"):
        new, on_disk = self.rename(after, name=name)
        assert on_disk == new
        return new

    def assert_safe_and_fast(self, name="first"):
        wait_until_fast(self.samba, MOUNTS)
        new = self.assert_safe(name=name)
        assert not mounted_sync(self.samba, MOUNTS)
        assert f"|/srv/files/team/{name}/folder/{new}\n" in self.sh(f"cat {settings.SPOOL_FILE}; echo end")

    def wait_for_state(self, text):
        command = f"cat {settings.STATE_FILE} || :"
        assert wait_until(lambda: text in self.sh(command), 60, interval=0.5), self.sh(command)


@pytest.fixture(scope="module")
def served(tmp_path_factory):
    with booted(
        tmp_path_factory.mktemp("flusher") / "lab", LabSpec(nodes=1, flavour="full", memory=700, disk=256)
    ) as lab:
        samba = Samba(LabNode(lab))
        samba.sh("mkdir -p /srv/files; systemctl start smbd")
        samba.add_user("anna")
        serve_as_on_gfs2(samba, SHARES)
        samba.sh(f"{MAKE}cp {CONF} /root")
        install_flusher(samba, SHARES, gfs2_mounts=list(MOUNTS), dirsync_mounts=[], audits=True)
        yield Node(samba)


@pytest.fixture
def node(served):
    served.sh(f"cmp -s /root/smb.conf {CONF} || {{ cp /root/smb.conf {CONF}; smbcontrol smbd reload-config; }}")
    served.assert_safe_and_fast()
    return served


def test_a_rename_that_samba_does_not_make_is_lost(node):
    new, on_disk = node.rename(top="/srv/files/team")
    assert on_disk != new


def test_a_second_file_system_is_flushed_too(node):
    node.assert_safe_and_fast("second")


@pytest.mark.parametrize(
    "event",
    [
        f"echo 'log level = 0' >>{CONF} && smbcontrol smbd reload-config",
        f"echo 'logging = syslog@1' >>{CONF} && smbcontrol smbd reload-config",
        "smbcontrol smbd debug 0",
        "smbcontrol all debug '2 auth:5'",
        "smbcontrol $(smbstatus -p | awk '/anna/ {print $1}') debug 0",
        f"rm {settings.LOG_LEVEL_FILE} && smbcontrol smbd reload-config",
        f"rm {settings.SPOOL_FILE}",
        f"rm -r {FIRST}/.orchestrate",
        "mv /var/log/samba/log.smbd /var/log/samba/log.smbd.1 && smbcontrol smbd reload-config",
        f"systemctl kill -s KILL {UNIT}",
        f"systemctl restart {UNIT}",
        f"mount -o remount,sync {FIRST}",
        f"fsfreeze -f {FIRST} && setsid -f sh -c 'sleep 2; fsfreeze -u {FIRST}' && smbcontrol smbd debug 0",
        "systemctl restart smbd",
    ],
)
def test_it_mends_itself(node, event):
    node.assert_safe(after=event)
    node.assert_safe_and_fast()


def test_the_owners_level_holds(node):
    node.sh(f"echo 'log level = 0 auth:4' >>{CONF}; smbcontrol smbd reload-config; smbcontrol smbd ping")
    node.assert_safe_and_fast()
    assert " auth:4 " in node.sh("smbcontrol smbd debuglevel")
    node.sh("smbcontrol smbd debug '0 auth:6'")
    node.assert_safe_and_fast()
    assert " auth:6 " in node.sh("smbcontrol smbd debuglevel")


def test_a_full_volume_without_the_flushers_file(node):
    node.sh(
        f"rm -r {FIRST}/.orchestrate; cd {FIRST}; cat /dev/zero >full; n=0; while touch full$n; do n=$((n + 1)); done; sync"
    )
    try:
        assert node.sh(f"rm /run/client/first/folder/* && {ON_DISK.format('first')}") == ""
    finally:
        node.sh(f"rm {FIRST}/full*; install -o anna /etc/hosts {FIRST}/folder/0")


def test_a_stopped_flusher_leaves_sync_and_the_audit_log(node):
    node.sh(f"systemctl stop {UNIT}")
    try:
        assert mounted_sync(node.samba, MOUNTS) == list(MOUNTS)
        assert wait_until(lambda: f"/folder/{node.assert_safe()}" in node.sh(f"tail -n 9 {settings.SPOOL_FILE}"), 20)
    finally:
        node.sh(f"systemctl start {UNIT}")


def test_an_smbd_that_cannot_report_gets_sync_and_is_named(node):
    node.assert_safe(after="echo SMBDOPTIONS=-d0 >/etc/default/samba && systemctl restart smbd")
    try:
        node.wait_for_state("not-reported `/usr/sbin/smbd --foreground --no-process-group -d0`")
        node.assert_safe()
    finally:
        node.sh("rm /etc/default/samba; systemctl restart smbd")


def test_a_share_of_the_owner_keeps_sync_on_its_mount(node):
    node.sh(f"printf '[own]\\npath = {SECOND}\\nwritable = yes\\nforce group = smb-shares\\n' >>{CONF}")
    rename = "smbclient //127.0.0.1/own -U anna%word -c 'mkdir folder/new'"
    assert "new" in node.sh(f"{rename} && {ON_DISK.format('second')}rmdir {SECOND}/folder/new").split()
    node.wait_for_state(f"stays-sync {SECOND}: the share own does not report its changes")
    wait_until_fast(node.samba, [FIRST])
    assert mounted_sync(node.samba, MOUNTS) == [SECOND]


def test_only_root_reaches_the_log(node):
    said = node.sh(f"setpriv --reuid=anna sh -c 'echo forged >>{settings.LOG_FILE}' 2>&1 || :")
    assert "Permission denied" in said
    assert node.sh(f"stat -c %s:%a:%u {FIRST}/.orchestrate/flush-*") == "0:600:0"
