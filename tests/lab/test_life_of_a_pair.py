"""Years of routine work on real kernels, as the pages in docs/ describe it, while a client writes and loses nothing.

What each command said, and the client's longest pause in each job, are printed: `pytest -s`.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from itertools import pairwise

import pytest
from attrs import evolve

from fixtures.lab import LabSpec
from fixtures.lab.notes import ADDRESS, INSTALL, WHERE, Writer, install, writing
from tests.lab.cluster import DISK, N1, N2, booted, drbd_9_spec
from tests.lab.service_pair import MEND_DISK, ServicePair
from tests.lab.task_page import following

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400)]

VOLUME = "/dev/vg0/r0"
NEW_SERVER = f"vgcreate -y vg0 {DISK} && lvcreate -y -L {{size}} -n r0 vg0 && blkdiscard -z {VOLUME} && echo made"
SINGLE_SERVER = f"""
mkfs.ext4 -q {VOLUME} && mkdir -p {WHERE} && mount {VOLUME} {WHERE} && head -c 20M /dev/urandom >{WHERE}/old &&
ip addr add {ADDRESS}/24 dev vec0 && systemctl start notes && sha256sum <{WHERE}/old
"""


@pytest.fixture(params=["DRBD 8.4", pytest.param("DRBD 9", marks=pytest.mark.long_run)])
def pair(tmp_path, request):
    """Two servers with a blank logical volume each."""
    spec = drbd_9_spec() if request.param == "DRBD 9" else LabSpec()
    with booted(tmp_path / "lab", evolve(spec, nodes=2, disk=160)) as lab:
        made = ServicePair(lab, tmp_path, {f'disk = "{DISK}"': f'disk = "{VOLUME}"'})
        install(lab)
        assert all("made" in said for said in made.both(NEW_SERVER.format(size="48M")).values())
        yield made


@contextmanager
def job(name: str, pair: ServicePair, writer: Writer) -> Iterator[None]:
    """After the job the pair is whole, and has every line that the client was promised."""
    first = len(writer.answered) - 1
    yield
    count = len(writer.answered)
    pair.until(lambda: len(writer.answered) > count + 1, "the client is answered")
    answered = dict(writer.answered)
    assert pair.whole()
    assert answered.keys() <= pair.written(pair.serving())
    assert pair.run("status", "--json").json()["advice"] is None
    longest = max(after - before for before, after in pairwise(list(answered.values())[first:]))
    print(f"\n== {name}: the client waited for {longest:.1f} s at most, and has written {len(answered)} lines")


def file_system_mib(pair: ServicePair) -> int:
    """As the node that serves has it."""
    return int(pair.sh(pair.serving(), f"df -m --output=size {WHERE}").split()[-1])


def become_a_pair(pair: ServicePair) -> str:
    """Returns the line that names the node with the data."""
    with following("existing-data.md", pair) as page:
        pair.resource(data_on := page.line())
        assert "both disks will do" in page.type("orchestrate plan", code=3).err
        pair.sh(N1, f"ip addr del {ADDRESS}/24 dev vec0; systemctl stop notes")
        page.type("umount")
        page.type("orchestrate up")
    return data_on


def replace_the_disk(pair: ServicePair) -> None:
    pair.lose_disk(N1)
    pair.sh(N1, MEND_DISK)
    assert "disk lost" in pair.run("status").out
    with following("replacing-a-disk.md", pair) as page:
        page.type("orchestrate move")
        page.type("orchestrate down --node")
        pair.sh(N1, f"lvremove -y {VOLUME}; lvcreate -y -L 48M -n r0 vg0; blkdiscard -z {VOLUME}")
        assert "new-disk-fits" in pair.up(code=3).err
        pair.sh(N1, f"lvremove -y {VOLUME}")
        page.type("lvcreate")
        page.type("orchestrate wipe")
        print(pair.run("status").out)
        page.type("orchestrate up")


def replace_the_node(pair: ServicePair) -> None:
    assert pair.run("move", "notes").code == 0
    pair.lab.power_off(N2)
    with following("replacing-a-node.md", pair) as page:
        page.type("orchestrate fence-ack")
        folder = pair.lab.layout.node(N2)
        (folder / "cow").unlink()
        with (folder / "disk1.img").open("r+b") as disk:
            size = disk.seek(0, 2)
            disk.truncate(0)
            disk.truncate(size)
        pair.lab.power_on(N2)
        assert "made" in pair.sh(N2, INSTALL + NEW_SERVER.format(size="96M"))
        print(pair.run("status").out)
        page.type("orchestrate plan", code=10)
        page.type("orchestrate up")
        page.type("orchestrate move")


def renumber(pair: ServicePair) -> None:
    with following("upkeep#Changing a pair while it serves", pair) as page:
        page.type("ip addr add")
        page.type("ip addr add")
        pair.changes |= {f'"10.98.0.{number}"': f'"10.97.0.{number}"' for number in (11, 12)}
        page.type("orchestrate plan", code=10)
        page.type("orchestrate up")
    for node, number in ((N1, 11), (N2, 12)):
        assert pair.sh(node, f"ip addr del 10.98.0.{number}/24 dev vec1") == ""
        assert "10.98.0." not in pair.sh(node, "drbdsetup show r0")


def test_a_server_with_data_becomes_a_pair_and_lives_for_years(pair):
    checksum = pair.sh(N1, SINGLE_SERVER)
    with writing(pair.lab) as writer:
        with job("a pair is made", pair, writer):
            data_on = become_a_pair(pair)
        with job("it grows", pair, writer), following("growing.md", pair) as page:
            assert file_system_mib(pair) < 48
            pair.resource(data_on, size := page.line())
            page.type("orchestrate plan", code=10)
            page.type("orchestrate up")
            assert file_system_mib(pair) > 80
        with job("a new disk", pair, writer):
            replace_the_disk(pair)
        with job("a new node", pair, writer):
            replace_the_node(pair)
        with job("new addresses", pair, writer):
            renumber(pair)
        with job("a secret and a checksum", pair, writer):
            pair.resource(data_on, size, 'shared_secret = "one more"', 'verify_alg = "md5"')
            pair.up()
            assert all("one more" in said for said in pair.both("drbdsetup show r0").values())
        with job("it is verified", pair, writer):
            said = pair.run("verify", "r0")
            assert said.code == 0, said
        with job("it is backed up", pair, writer):
            said = pair.run("backup", "r0", "--freeze", "60", "--", "sh", "-c", "sha256sum <old")
            assert (said.code, said.out) == (0, checksum), said
        with job("a move, for comparison", pair, writer):
            assert pair.run("move", "notes").code == 0
    assert pair.sh(pair.serving(), f"sha256sum <{WHERE}/old") == checksum
