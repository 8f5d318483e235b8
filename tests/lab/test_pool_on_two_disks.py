"""The manual's steps for a thin pool on two disks, one of which is replaced."""

import re

import pytest

from fixtures.lab import LabSpec
from tests.lab.cluster import DISK, N1, N2, Cluster, booted
from tests.lab.task_pages import DOCS

pytestmark = pytest.mark.timeout(1200)
DISKS = {"/dev/sdb": DISK, "/dev/sdc": "/dev/ubdc"}
ON_ONE_DISK = f"""set -e; modprobe dm-thin-pool; echo 'global {{ thin_check_executable = "" }}' >/etc/lvm/lvmlocal.conf
vgcreate pair {DISK}; lvcreate -L 80M --zero y -T pair/r0_pool; lvcreate -V 120M -T pair/r0_pool -n r0"""
CHECKSUM = "dd if=/dev/pair/r0 bs=1M count=100 iflag=direct status=none | md5sum"


def commands_under(heading):
    section = (DOCS / "guide/versions.md").read_text().partition(f"# {heading}\n")[2].partition("\n#")[0]
    for ours, theirs in DISKS.items():
        section = section.replace(ours, theirs)
    return re.findall(r"^    (.+)$", section, re.MULTILINE)


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    folder = tmp_path_factory.mktemp("two-disks")
    with booted(folder / "lab", LabSpec(disk=120, disks=2)) as lab:
        text = lab.config_path.read_text()
        made = Cluster(lab, folder, {text[text.index("[resource.r1]") :]: "", f'"{DISK}"': '"/dev/pair/r0"'})
        for node in (N1, N2):
            lab.run(node, "\n".join((ON_ONE_DISK, *commands_under("More room"))), check=True)
        made.resource("primaries = 1", "ping_timeout = 100")
        made.up()
        lab.run(N1, "dd if=/dev/urandom of=/dev/drbd1 bs=1M count=100 oflag=direct", check=True)
        yield made


@pytest.mark.parametrize("lost", DISKS.values())
def test_the_pool_is_made_again_and_gets_the_data(pair, lost):
    wanted = pair.sh(N1, CHECKSUM)
    assert pair.run("down", "--node", N2).code == 0
    pair.lab.run(N2, f"dd if=/dev/zero of={lost} bs=1M count=120 oflag=direct && sync", check=True)
    pair.lab.reboot(N2)

    read_sizes, *make_again = commands_under("Replacing one of several disks")
    rows = {name: sizes for name, *sizes in map(str.split, pair.sh(N1, read_sizes).splitlines())}
    sizes = dict(zip(("POOL", "METADATA", "CHUNK"), rows["r0_pool"], strict=True), VOLUME=rows["r0"][0])
    for line in make_again:
        pair.lab.run(N2, re.sub(r"(\w+)_SIZE", lambda found: sizes[found[1]], line), check=True)
    pair.up()

    assert "UpToDate/UpToDate" in pair.proc(N1)
    assert pair.sh(N2, CHECKSUM) == wanted
