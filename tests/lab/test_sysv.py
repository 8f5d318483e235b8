"""The how-to's pair on nodes with run levels: from blank disks to serving, through a boot, down, and what the how-to's
own boot does.

Real are the kernels' DRBD, DLM and GFS2, the order of the boot and the places of its scripts; docs/internals/lab.md says what
stands in.
"""

from __future__ import annotations

import hashlib
import random
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from attrs import define

from fixtures.lab import LabError, LabSpec
from tests.lab.cluster import N1, N2, Cluster, Said, booted
from tests.lab.supervised import supervising

pytestmark = [pytest.mark.long, pytest.mark.timeout(3000)]

SPEC = LabSpec(nodes=2, memory=400, disk=256, flavour="sysv")
SHARE = "opt"
LONG = 600.0
"""Seconds one command may take: these daemons are started by scripts, one after the other."""
HOW_TO = """
for service in drbd cman clvmd gfs2 smb rgmanager; do chkconfig $service on; done
sed -i '/^[^#]*filter *=/d' /etc/lvm/lvm.conf
sync
"""
"""As the how-to leaves its nodes: every script is in the boot with its own numbers, and LVM sees every disk."""
LEFT = """
for space in /sys/kernel/dlm/*; do [ -e $space ] && echo "lockspace ${space##*/}"; done
for holder in /sys/block/ubdb/holders/dm-*; do [ -e $holder ] && echo "ubdb is held"; done
for name in corosync fenced clvmd smbd; do pidof $name >/dev/null && echo "$name runs"; done
grep ' /opt ' /proc/mounts; grep ' 1: cs:[^U]' /proc/drbd 2>/dev/null
:
"""
"""What a node has of the stack, a line each; nothing when it is down."""


@define
class OldCluster(Cluster):
    """Two nodes with run levels."""

    def run(self, *words: str, timeout: float = LONG) -> Said:
        """See Cluster."""
        return super().run(*words, timeout=timeout)

    def up(self, *words: str, code: int = 0, timeout: float = LONG) -> Said:
        """See Cluster."""
        return super().up(*words, code=code, timeout=timeout)

    def put(self, node: str, name: str, seed: int) -> str:
        """Through the node's own smbd; its checksum."""
        text = random.Random(seed).randbytes(50_000).hex()
        said = self.sh(
            node, f"cat >/tmp/{name} <<'END'\n{text}\nEND\nsmbclient -N //localhost/{SHARE} -c 'put /tmp/{name} {name}'"
        )
        assert "putting file" in said, said
        return hashlib.sha256(f"{text}\n".encode()).hexdigest()

    def get(self, node: str, name: str) -> str:
        """The checksum of what the node's smbd gives."""
        said = self.sh(node, f"smbclient -N //localhost/{SHARE} -c 'get {name} /tmp/got'")
        return self.sh(node, "sha256sum </tmp/got; rm /tmp/got").split()[0] if "getting file" in said else said

    def reboot(self) -> None:
        """Both, in an orderly way, by their run levels. Where cman is in the boot, the first that is up has the other
        one shot, if that boots more slowly: it is switched on again."""
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(self._reboot, (N1, N2)))

    def _reboot(self, node: str) -> None:
        try:
            self.lab.reboot(node)
        except LabError:
            if self.lab.is_on(node):
                raise
            print(f"{node} was shot while it booted")
            self.lab.power_on(node)


@pytest.fixture(scope="module")
def old(tmp_path_factory: pytest.TempPathFactory) -> Iterator[OldCluster]:
    """As they come from the shop."""
    folder: Path = tmp_path_factory.mktemp("sysv")
    with booted(folder / "lab", SPEC) as lab:
        yield OldCluster(lab, folder)


def test_from_blank_disks_through_a_boot_and_down(old: OldCluster) -> None:
    old.up()
    old.assert_dual_primary()
    sums = {name: old.put(node, name, seed) for seed, (node, name) in enumerate(((N1, "one"), (N2, "two")))}
    assert {name: old.get(node, name) for node, name in ((N2, "one"), (N1, "two"))} == sums
    old.reboot()
    assert old.both(LEFT) == {N1: "", N2: ""}, "a boot starts nothing of the stack"
    old.up()
    assert {name: old.get(node, name) for node, name in ((N1, "one"), (N2, "two"))} == sums
    said = old.run("down")
    assert said.code == 0, said
    assert old.both(LEFT) == {N1: "", N2: ""}


def test_the_how_to_s_own_boot_takes_the_disk_from_drbd(old: OldCluster) -> None:
    """clvmd is first, on both nodes. `up` takes the volumes away; which side is good after that is a human's to say."""
    old.up()
    old.both(HOW_TO)
    old.reboot()
    assert all("ubdb is held" in left for left in old.both(LEFT).values())
    said = old.run("check")
    for word in (
        "uses the backing disk of r0 behind DRBD's back",
        "clvmd starts before DRBD",
        "LVM sees the disk below r0",
        "drbd S70 K08 (right: S20 K80)",
    ):
        assert word in said.out, word
    said = old.run("up")
    assert (said.code, "while DRBD was down there" in said.err) == (3, True), said
    assert not any("ubdb is held" in left for left in old.both(LEFT).values())
    old.sh(N1, "echo kept >/var/lib/orchestrate/touched/r0")
    old.sh(N2, "rm /var/lib/orchestrate/touched/r0")
    old.up()
    old.assert_dual_primary()
    old.reboot()
    assert old.both(LEFT) == {N1: "", N2: ""}, "`up` has taken the stack out of the boot, and hidden the disk"


def test_a_supervisor_starts_again_what_has_died(old: OldCluster, tmp_path: Path) -> None:
    """No systemd, no journal: processes are found by their names."""
    old.up()
    with supervising(old, tmp_path) as supervisor:
        old.sh(N1, "kill -9 $(pidof smbd)")
        supervisor.until_alarmed(f"layer-down:samba on {N1}")
        supervisor.until_whole()
        supervisor.assert_told(f"layer-down:samba on {N1}")
        supervisor.assert_harmless()


ALONE = """
set -e
sed -i.ours '/fencing/d' /etc/drbd.d/r0.res
drbdadm up r0; drbdadm disconnect r0; drbdadm primary r0
dmsetup create alone --table "0 $(($(blockdev --getsz /dev/drbd1) - 2048)) linear /dev/drbd1 2048" # the volume, without LVM's locks
mount -t gfs2 -o lockproto=lock_nolock /dev/mapper/alone /opt
echo "only on $(hostname)" >"/opt/$(hostname)"
umount /opt
dmsetup remove alone
drbdadm secondary r0; drbdadm down r0
mv /etc/drbd.d/r0.res.ours /etc/drbd.d/r0.res
"""
"""Somebody serves from one node alone, by hand."""


def test_a_split_brain_is_recovered(old: OldCluster, tmp_path: Path) -> None:
    old.up()
    both = old.put(N1, "both", 5)
    assert old.run("down").code == 0
    for node in (N1, N2):
        said_there = old.sh(node, f"({ALONE}) 2>&1; echo code $?")
        assert said_there.endswith("code 0\n"), said_there
    said = old.up(code=3)
    assert "SplitBrain" in said.err, said
    (found,) = old.run("recover-splitbrain", "r0", "--plan", "--json").json()
    print({side["node"]: side["changed_kib"] for side in found["sides"]}, found["files"])
    archives = tmp_path / "archives"
    said = old.run("recover-splitbrain", "r0", "--victim", N2, "--shown", found["token"], "--archive", str(archives))
    assert said.code == 0, said
    old.assert_dual_primary()
    assert old.get(N2, "both") == both
    assert [old.sh(node, f"ls /opt/{N1} /opt/{N2} 2>/dev/null; :").split() for node in (N1, N2)] == [[f"/opt/{N1}"]] * 2
    (folder,) = (path for path in archives.iterdir() if path.is_dir())
    assert old.run("splitbrain", "extract", str(folder), "--file", N2, "--to", str(tmp_path / "lost")).code == 0
    assert (tmp_path / "lost").read_text() == f"only on {N2}\n"
