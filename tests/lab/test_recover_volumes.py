"""`recover-splitbrain` on a pair that somebody made by hand, with two volumes, one of them with external metadata."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from orchestrator.subjects.splitbrain.restore_image import restore_victim_image
from orchestrator.subjects.splitbrain.volume_archives import VolumeArchives
from tests.lab.cluster import DISK, N1, N2, Cluster
from tests.lab.saved import copy_of

pytestmark = pytest.mark.timeout(1200)  # as in test_recover: everything is read twice
VICTIM, SURVIVOR = N2, N1
DISKS = ("/dev/vg0/data", "/dev/vg0/more")
BY_HAND = f"""resource r0 {{
	net {{ protocol C; max-buffers 8000; }}
	disk {{ c-plan-ahead 0; resync-rate 400M; }}
	volume 0 {{ device minor 1; disk /dev/vg0/data; meta-disk internal; }}
	volume 1 {{ device minor 2; disk /dev/vg0/more; flexible-meta-disk /dev/vg0/meta; }}
	on {N1} {{ address 10.98.0.11:7789; }}
	on {N2} {{ address 10.98.0.12:7789; }}
}}
"""
MAKE = f"""{{
vgcreate -y vg0 {DISK} && lvcreate -y -Wn -Zn -L 20M -n data vg0 && lvcreate -y -Wn -Zn -L 8M -n more vg0 &&
lvcreate -y -Wn -Zn -L 4M -n meta vg0 &&
for name in data more meta; do dd if=/dev/zero of=/dev/vg0/$name bs=1M; done
cat >/etc/drbd.d/r0.res <<'END'
{BY_HAND}END
modprobe drbd && drbdadm create-md --force r0 && drbdadm up r0; }} >/run/made 2>&1 || cat /run/made
"""
CONFIG = """minor = 1
primaries = 1
volume.1.minor = 2
volume.1.disk = "/dev/vg0/more"
volume.1.meta_disk = "/dev/vg0/meta"
"""


def states(cluster: Cluster, node: str) -> list[str]:
    """What /proc/drbd says of each volume."""
    return re.findall(r"^ *[12]: (.*)$", cluster.sh(node, "cat /proc/drbd"), re.MULTILINE)


@pytest.fixture
def by_hand(cluster: Cluster) -> Iterator[Cluster]:
    """One node serves: ext4 on volume 0, and on volume 1 what no file system explains."""
    assert cluster.both(MAKE) == {N1: "", N2: ""}
    cluster.until(lambda: all(said.startswith("cs:Connected") for said in states(cluster, N1)), "they connect")
    cluster.sh(
        N1,
        "for volume in 0 1; do drbdadm new-current-uuid --clear-bitmap r0/$volume; done; drbdadm primary r0;"
        " mkfs.ext4 -q /dev/drbd1; mkdir -p /srv/x; mount /dev/drbd1 /srv/x; echo both >/srv/x/common; sync",
    )
    assert all("ro:Primary/Secondary ds:UpToDate/UpToDate" in said for said in states(cluster, N1)), states(cluster, N1)
    cluster.changes |= {f'disk = "{DISK}"': 'disk = "/dev/vg0/data"', "minor = 1\n": CONFIG}
    yield cluster
    cluster.both("umount /srv/x; drbdadm secondary r0; drbdadm down r0; vgremove -ff -y vg0")


def split(cluster: Cluster) -> None:
    """Each side writes to both volumes."""
    cluster.lab.cut(VICTIM, "repl")
    cluster.until(lambda: all("cs:WFConnection" in said for said in states(cluster, VICTIM)), "the link is lost", 60)
    write = "head -c 8192 /dev/urandom | dd of=/dev/drbd2 bs=4096 conv=fsync seek="
    cluster.sh(SURVIVOR, f"echo survivor >/srv/x/common; sync; {write}10")
    cluster.sh(
        VICTIM,
        "drbdadm primary r0; mkdir -p /srv/x; mount /dev/drbd1 /srv/x; echo victim >/srv/x/common;"
        f" echo mine >/srv/x/only; umount /srv/x; {write}11; drbdadm secondary r0",
    )
    cluster.lab.heal(VICTIM)
    for node in (N1, N2):
        cluster.until(lambda node=node: all("cs:StandAlone" in said for said in states(cluster, node)), "it gives up")


def sums(cluster: Cluster, node: str, sizes: list[int]) -> list[str]:
    """sha256 of each volume's data, read off the disks below DRBD."""
    said = cluster.sh(
        node,
        "".join(
            f"dd if={disk} bs=1M iflag=direct 2>/dev/null | head -c {size} | sha256sum\n"
            for disk, size in zip(DISKS, sizes, strict=True)
        ),
    )
    return [line.split()[0] for line in said.splitlines()]


@pytest.mark.long
def test_both_volumes_are_saved_discarded_and_brought_back(by_hand: Cluster, tmp_path: Path) -> None:
    split(by_hand)
    said = by_hand.run("recover-splitbrain", "r0", "--plan", "--json")
    assert said.code == 10, said
    (found,) = said.json()
    for side in found["sides"]:
        assert [(one["volume"], one["changed_kib"] > 0) for one in side["volumes"]] == [(0, True), (1, True)], side
    assert {"common", "only"} <= {change["path"] for change in found["files"]["changes"] if change["volume"] == "r0/0"}
    assert any(text.startswith("r0/1: ") for text in found["files"]["unmapped"])
    sizes = [int(line) * 512 for line in by_hand.sh(SURVIVOR, "cat /sys/class/block/drbd[12]/size").splitlines()]
    by_hand.sh(SURVIVOR, "umount /srv/x")
    lost, kept = (sums(by_hand, node, sizes) for node in (VICTIM, SURVIVOR))
    copies = [tmp_path / "data", tmp_path / "more"]
    for disk, copy in zip(DISKS, copies, strict=True):
        copy_of(by_hand, SURVIVOR, disk, copy)
    folder = tmp_path / "archives"
    agreed = ("--victim", VICTIM, "--shown", found["token"], "--archive", str(folder))
    said = by_hand.run("recover-splitbrain", "r0", *agreed, timeout=400)
    assert said.code == 0, said
    for node in (N1, N2):
        now = states(by_hand, node)
        assert all("cs:Connected" in text and "ds:UpToDate/UpToDate" in text for text in now), now
    assert sums(by_hand, VICTIM, sizes) == kept
    (place,) = (path for path in folder.iterdir() if path.is_dir())
    several = VolumeArchives.from_folder(place)
    assert several is not None
    assert (several.saved, several.unchanged) == ((0, 1), ())
    whole = [one.manifest.covers_whole_disk for one in several.opened_archives]
    assert whole == [False, True], "what no file system explains is saved whole"
    for archive, copy, size, wanted in zip(several.opened_archives, copies, sizes, lost, strict=True):
        assert restore_victim_image(archive, copy, lambda *_: None)
        assert hashlib.sha256(copy.read_bytes()[:size]).hexdigest() == wanted, "the victim's volume, byte for byte"
