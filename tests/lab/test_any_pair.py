"""Pairs that somebody made by hand, in as many styles as DRBD's manuals and how-tos have, all of them serving.

Two typed names are enough to see the truth, nothing changes on the nodes, and a split brain is ended as on a pair of
our own.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.lab.cluster import DISK, N1, N2, Cluster, write_ssh_config

OLD = """resource old {
  protocol C;
  startup { wfc-timeout 15; degr-wfc-timeout 60; }
  syncer { rate 100M; verify-alg md5; }
  on linux-nas01 { device /dev/drbd1; disk /dev/vg0/old; address 10.98.0.11:7801; meta-disk internal; }
  on linux-nas02 { device /dev/drbd1; disk /dev/vg0/old; address 10.98.0.12:7801; meta-disk internal; }
}"""
NEW = """resource "new" {
  net { protocol C; cram-hmac-alg sha1; shared-secret "a #; secret"; }
  disk /dev/vg0/new; device minor 2; meta-disk internal;  # the same on both
  on linux-nas01 { address ipv4 10.98.0.11:7802; }
  on linux-nas02 { address ipv4 10.98.0.12:7802; }
}"""
MAIN = """include "drbd.d/global_common.conf";
include "drbd.d/*.res";
resource main {
  device /dev/drbd3; disk /dev/vg0/main; meta-disk internal;
  on linux-nas01 { address 10.98.0.11:7803; }
  on linux-nas02 { address 10.98.0.12:7803; }
}"""
TOGETHER = """resource one { device /dev/drbd4; disk /dev/vg0/one; meta-disk internal;
  on linux-nas01 { address 10.98.0.11:7804; } on linux-nas02 { address 10.98.0.12:7804; } }
resource other { device /dev/drbd5; disk /dev/vg0/other; meta-disk internal;
  on linux-nas01 { address 10.98.0.11:7805; } on linux-nas02 { address 10.98.0.12:7805; } }"""
DISCARDING = """resource careless {
  net { allow-two-primaries; after-sb-0pri discard-zero-changes; after-sb-1pri discard-secondary; after-sb-2pri disconnect; }
  floating 10.98.0.11:7806 { device /dev/drbd6; disk /dev/vg0/careless; meta-disk internal; }
  floating 10.98.0.12:7806 { device /dev/drbd6; disk /dev/vg0/careless; meta-disk internal; }
}"""
TWO = """resource two {
  volume 0 { device /dev/drbd7; disk /dev/vg0/two; meta-disk internal; }
  volume 1 { device /dev/drbd8; disk /dev/vg0/second; meta-disk internal; }
  on linux-nas01 { address 10.98.0.11:7807; }
  on linux-nas02 { address 10.98.0.12:7807; }
}"""
APART = """resource apart {
  device /dev/drbd9; disk /dev/vg0/apart; flexible-meta-disk /dev/vg0/md;
  on linux-nas01 { address 10.98.0.11:7809; }
  on linux-nas02 { address 10.98.0.12:7809; }
}"""
COMMON = """global { usage-count no; }
common { net { ping-timeout 20; max-buffers 4000; } disk { on-io-error detach; resync-rate 50M; } handlers { split-brain "/bin/true"; } }"""
FILES = {
    "/etc/drbd.d/global_common.conf": COMMON,
    "/etc/drbd.d/fileserver.res": OLD,
    "/etc/drbd.d/n.res": NEW,
    "/etc/drbd.conf": MAIN,
    "/etc/drbd.d/both.res": TOGETHER,
    "/etc/drbd.d/careless.res": DISCARDING,
    "/etc/drbd.d/two.res": TWO,
    "/etc/drbd.d/apart.res": APART,
}
RESOURCES = {"old": 1, "new": 2, "main": 3, "one": 4, "other": 5, "careless": 6, "two": 7, "apart": 9}
"""Each with the device that has its file system."""
PATIENCE = 1200.0
"""Seconds that one command may take for eight resources, on a busy machine."""
pytestmark = pytest.mark.timeout(3 * PATIENCE)

MAKE = f"""
vgcreate -qy vg0 {DISK}
for name in {" ".join(RESOURCES)} second md; do lvcreate -qy -Wn -Zn -L 4M -n $name vg0; done
modprobe drbd
drbdadm create-md --force all
drbdadm up all
"""
SERVE = """
for volume in VOLUME; do drbdadm -- --clear-bitmap new-current-uuid $volume; done
drbdadm primary NAME
mkfs.ext4 -q -E lazy_itable_init=0,lazy_journal_init=0 /dev/drbdMINOR
mkdir -p /srv/NAME; mount /dev/drbdMINOR /srv/NAME; echo NAME >/srv/NAME/file
"""
AS_IT_IS = r"""
find /etc -type f -exec md5sum {} + | sort
drbdadm dump all | md5sum; for r in $(drbdadm sh-resources); do drbdsetup-84 show $r 2>/dev/null || /lib/drbd/drbdsetup-84 show $r; done
for disk in /dev/vg0/*; do md5sum <$disk; done
ls -R /var/lib/orchestrate /var/lib/drbd 2>&1; cat /proc/mounts
"""
"""Everything that a look must not change: files, DRBD's settings, the bytes on the disks."""
UNMAKE = """
[ -d /root/kept ] || exit 0
umount /srv/*; drbdadm secondary all; drbdadm disconnect all; drbdadm detach all; drbdadm down all; vgremove -qff -y vg0; rm -rf /srv/*
rm -rf /etc/drbd.d /etc/drbd.conf; cp -a /root/kept/drbd.conf /root/kept/drbd.d /etc/; rm -r /root/kept; sync
"""


@pytest.fixture
def by_hand(cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Cluster]:
    """Both nodes have the resources that somebody has set up, the first one serves them, and `ssh fs1` works."""
    write_ssh_config(cluster.lab, tmp_path, "fs1", "fs2")
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("XDG_STATE_HOME", raising=False)
    try:
        set_up(cluster)
        yield cluster
    finally:
        unmake(cluster)


def unmake(cluster: Cluster) -> None:
    """Both nodes are as they were. A lab kernel may die while it takes eight resources down at once; it comes back with
    all of them."""
    for node in (N1, N2):
        try:
            cluster.sh(node, UNMAKE)
        except AssertionError:  # no SSH
            cluster.lab.power_off(node)
            cluster.lab.power_on(node)
            cluster.sh(node, UNMAKE)


def set_up(cluster: Cluster) -> None:
    """What somebody has typed on both nodes, and then on the first one."""
    write = "".join(f"cat >{path} <<'END'\n{text}\nEND\n" for path, text in FILES.items())
    keep = "set -e; mkdir -p /root/kept; cp -a /etc/drbd.conf /etc/drbd.d /root/kept/\n"
    made = cluster.both(f"({keep}{write}{MAKE}) 2>&1; echo code $?")
    assert all(said.endswith("code 0\n") for said in made.values()), made
    script = "set -e; while grep -q 'cs:[WU]' /proc/drbd; do :; done"  # until they have met
    for name, minor in RESOURCES.items():
        one = SERVE.replace("VOLUME", "two/0 two/1" if name == "two" else name)
        script += one.replace("NAME", name).replace("MINOR", str(minor))
    served = cluster.sh(N1, f"({script}\nsync) 2>&1; echo code $?")
    assert served.endswith("code 0\n"), served


def assert_known(by_hand: Cluster) -> None:
    """Two typed names make a true cluster.toml, there is nothing to do, and nothing on the nodes has changed."""
    before = by_hand.both(AS_IT_IS)
    assert by_hand.at is not None
    assert not by_hand.at.exists()
    made = by_hand.run("init", "fs1", "fs2")
    assert made.code == 0, made
    seen = by_hand.run("status", "--json").json()
    assert {name: one["state"] for name, one in seen["resources"].items()} == dict.fromkeys(RESOURCES, "Primary")
    assert seen["served"]["nodes"] == [N1]
    planned = by_hand.run("plan")
    assert (planned.code, planned.out) == (0, "nothing to do\n"), planned
    after = by_hand.both(AS_IT_IS)
    for node in (N1, N2):
        assert after[node].splitlines() == before[node].splitlines()


@pytest.mark.parametrize(
    "names", [("apart",), pytest.param(tuple(RESOURCES), marks=pytest.mark.long)], ids=["one", "all"]
)
def test_eight_styles(by_hand: Cluster, tmp_path: Path, names: tuple[str, ...]) -> None:
    """`names`: the resources that are split and recovered. The others only lose their connection for a while."""
    by_hand.at = tmp_path / "cluster.toml"
    assert_known(by_hand)
    etc = by_hand.both("find /etc -type f -exec md5sum {} + | sort")
    by_hand.lab.cut(N1)
    by_hand.sh(N1, "for name in /srv/*; do echo first >$name/first; done; sync")
    by_hand.until(lambda: "cs:Connected" not in by_hand.sh(N2, "cat /proc/drbd"), "the links are lost")
    write = "drbdadm primary {0}; mkdir -p /srv/{0}; mount /dev/drbd{1} /srv/{0}; echo second >/srv/{0}/second\n"
    by_hand.sh(N2, "".join(write.format(name, RESOURCES[name]) for name in names) + "sync; umount /srv/*")
    by_hand.lab.heal()
    by_hand.until(
        lambda: not re.search("WFConnection|Sync", "".join(by_hand.both("cat /proc/drbd").values())), "they have met"
    )
    planned = by_hand.run("recover-splitbrain", "--all", "--plan", timeout=PATIENCE)
    assert planned.code == 10, planned
    said = by_hand.run("recover-splitbrain", "--all", "--victim", N2, timeout=PATIENCE)
    assert said.code == 0, said
    states = by_hand.run("status", "--json").json()["resources"]
    assert {name: one["state"] for name, one in states.items()} == dict.fromkeys(RESOURCES, "Primary")
    assert by_hand.sh(N1, "cat /srv/*/first | sort | uniq -c").split() == [str(len(RESOURCES)), "first"]
    assert by_hand.both("find /etc -type f -exec md5sum {} + | sort") == etc
    assert by_hand.both("ls /run/orchestrate | grep -E '^(dump|extents|hash|view)-'") == {N1: "", N2: ""}
    archives = tmp_path / ".local/state/orchestrate"
    assert len(list(archives.glob("*/archives/*.report.txt"))) >= len(names)
    again = by_hand.up()
    assert "Nothing to do" in again.out + again.err, again
