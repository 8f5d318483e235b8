"""Disks and folders as an owner has them, on real kernels. Each advice is typed as it was printed."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager

import pytest
from attrs import evolve

from fixtures.lab import LabSpec
from fixtures.lab.notes import WHERE, install
from tests.lab.cluster import DISK, N1, N2, Cluster, booted
from tests.lab.service_pair import ServicePair
from tests.lab.stack_cluster import MOUNT, SPEC, UNHURRIED, StackCluster
from tests.lab.typed_advice import type_advice

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]
VOLUME, LOOP = "/dev/vg0/r0", "/dev/loop7"
OLD_BYTES = f"yes old | dd of={DISK} bs=1M iflag=fullblock conv=fsync 2>/dev/null"
USED_VOLUME = f"{OLD_BYTES}; vgcreate -y -s 1M vg0 {DISK} && lvcreate -y -L {{}}M -n r0 vg0"


@pytest.fixture
def pair(tmp_path):
    with booted(tmp_path / "lab", evolve(LabSpec(), nodes=2, disk=160, memory=700)) as lab:
        install(lab)
        yield ServicePair(lab, tmp_path, {f'disk = "{DISK}"': f'disk = "{VOLUME}"'})


def obey_up(pair: Cluster) -> str:
    return type_advice(pair, pair.up(code=3).err)


def findings(pair: Cluster, about: str) -> list[dict]:
    return [one for one in pair.run("check", "--json").json() if about in one["what"]]


def copy_as_advised(pair: Cluster, node: str, advice: str) -> None:
    assert pair.sh(node, re.findall(r"`(cp .*?)`", advice)[0]) == ""


def test_used_disks_and_a_folder_with_files_become_a_service(pair):
    pair.both(USED_VOLUME.format(140))
    pair.sh(N1, f"mkfs.ext4 -q -E nodiscard {VOLUME}")
    pair.sh(N2, f"mkdir -p {WHERE}/anna; echo thesis >'{WHERE}/anna/my thesis'")
    assert pair.run("wipe", "r0", N1).code == 2, "nobody has agreed"
    assert "type ext4" in obey_up(pair)
    assert "does not read as zeros" in obey_up(pair)
    advice = obey_up(pair)
    assert f"{WHERE} on {N2}: anna/my thesis" in advice
    pair.up()
    assert "wipe-unused-only" in pair.run("wipe", "r0", N2, "--yes").err
    pair.sh(N2, f"chattr -i {WHERE}; mv {WHERE}.before/anna {WHERE}; rmdir {WHERE}.before; chattr -R +i {WHERE}")
    assert pair.run("move", "notes").code == 0, "a pair that serves goes on"
    pair.up()
    for _ in ("while it is mounted", "on the standby"):
        (hidden,) = findings(pair, "hides files")
        assert (hidden["where"], hidden["evidence"]) == (N2, "anna/my thesis")
        type_advice(pair, hidden["remedy"])
    pair.up()
    with flushed_before_stop(pair, N1, "notes", WHERE, 35):
        assert pair.run("move", "notes").code == 0
    copy_as_advised(pair, N2, advice)
    assert (pair.sh(N2, f"cat {WHERE}/anna/*"), findings(pair, "hides files")) == ("thesis\n", [])


@contextmanager
def flushed_before_stop(pair: Cluster, node: str, unit: str, folder: str, mib: int) -> Iterator[None]:
    """A file is written, and stays in memory. It has to be on the disk when the unit stops."""
    before = pair.sh(
        node,
        f"cd /run/systemd/system; mkdir -p {unit}.service.d\n"
        f"printf '[Service]\\nExecStop=/bin/cp /proc/meminfo /run/at-stop\\n' >{unit}.service.d/dirty.conf\n"
        "systemctl daemon-reload; sysctl vm.dirty_ratio=80 vm.dirty_background_ratio=70 vm.dirty_expire_centisecs=60000\n"
        f"head -c {mib}M /dev/zero >{folder}/large; cat /proc/meminfo /sys/class/block/drbd1/stat",
    )
    yield
    dirty = [int(re.findall(r"Dirty: +(\d+)", text)[0]) for text in (before, pair.sh(node, "cat /run/at-stop"))]
    print(f"dirty KiB before, and at the stop of {unit}: {dirty}")
    assert dirty[0] > 16_384 > dirty[1]
    assert int(before.splitlines()[-1].split()[6]) > 0, "DRBD counts the sectors by which progress is seen"


def test_mixed_sectors_are_refused_and_work_once_they_are_accepted(pair):
    for node, size in ((N1, 512), (N2, 4096)):
        assert pair.sh(node, f"modprobe loop; losetup -b {size} --sizelimit 48M {LOOP} {DISK}") == ""
    pair.changes = {f'disk = "{DISK}"': f'disk = "{LOOP}"'}
    assert f"512 bytes on {N1} and 4096 bytes on {N2}" in obey_up(pair)
    pair.resource("accept_mixed_sectors = true")
    pair.up()
    assert findings(pair, "different sectors") == []
    pair.resource()
    assert (pair.run("move", "notes").code, pair.up().code, pair.whole()) == (0, 0, True)
    assert len(findings(pair, "different sectors")) == 1


FILL = "mkfs.ext4 -q {0} && mount {0} /mnt && echo kept >/mnt/old && umount /mnt"
LVM = (
    f"modprobe loop; l=$(losetup -f --show {VOLUME}); vgcreate -y data $l; lvcreate -y -l 100%FREE -n files data\n"
    f"{FILL.format('/dev/data/files')}; vgchange -an data; losetup -d $l"
)


@pytest.mark.parametrize("lvm", [False, True])
def test_a_volume_with_data_is_converted_in_a_used_group(pair, lvm):
    pair.both(USED_VOLUME.format(143))  # one more MiB moves the places at which a blank disk is read
    pair.sh(N1, LVM if lvm else FILL.format(VOLUME))
    pair.resource(f'data_on = "{N1}"')
    path = pair.config()
    path.write_text(path.read_text() + ('vg = "data"\nlv = "files"\n' if lvm else ""))
    pair.at = path
    assert "has the data" in pair.run("wipe", "r0", N1, "--yes").err
    assert f"wipe r0 {N2}" in obey_up(pair)
    pair.up()
    with flushed_before_stop(pair, N1, "notes", WHERE, 35):
        assert pair.run("move", "notes").code == 0
    assert pair.sh(N2, f"cat {WHERE}/old") == "kept\n"


def test_used_disks_and_a_folder_with_files_become_two_gfs2(tmp_path):
    with booted(tmp_path / "lab", SPEC) as lab:
        pair = StackCluster(lab, tmp_path, dict(UNHURRIED))
        first = (
            '[filesystem.first]\nresource = "r0"\nvg = "vg_share0"\nmount = "/srv/first"\nsize = "100M"\njournal = 8\n'
        )
        pair.changes["[filesystem.share0]"] = f'{first}\n[filesystem.share0]\nvg = "vg_share0"'
        pair.both(OLD_BYTES)
        pair.sh(N2, f"mkdir -p {MOUNT}; echo kept >{MOUNT}/.old")
        said = pair.run("wipe", "r0", N1, N2, "--yes", "--json")
        assert said.json()["disks"] == [{"node": node, "disk": DISK, "wiped": True} for node in (N1, N2)]
        advice = obey_up(pair)
        assert f"{MOUNT} on {N2}: .old" in advice
        assert "no-mkfs-over-data" in obey_up(pair)
        pair.up()
        copy_as_advised(pair, N2, advice)
        assert (pair.sh(N1, f"cat {MOUNT}/.old"), findings(pair, "hides files")) == ("kept\n", [])
        with flushed_before_stop(pair, N2, "smbd", MOUNT, 40):
            assert pair.run("down", "--node", N2).code == 0
        assert pair.sh(N1, f"wc -c <{MOUNT}/large") == f"{40 * 2**20}\n"
