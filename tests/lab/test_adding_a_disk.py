"""A file server with two Primaries gets more room on real kernels, while both nodes write."""

from __future__ import annotations

import pytest
from attrs import evolve

from tests.lab.cluster import DISK, N1, N2, booted
from tests.lab.stack_cluster import DEVICE, MOUNT, SPEC, StackCluster
from tests.lab.stack_grow_support import WRITER, WRONG, seen
from tests.lab.task_page import following

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400)]

BELOW = "/dev/vg0/r0"
COUNT = "cat /run/writer.count"


@pytest.fixture
def nodes(tmp_path):
    """Two nodes with a logical volume for r0, and a second disk that cluster.toml does not name."""
    with booted(tmp_path / "lab", evolve(SPEC, disks=2)) as lab:
        made = StackCluster(lab, tmp_path)
        said = made.both(f"vgcreate -y vg0 {DISK} && lvcreate -y -L 160M -n r0 vg0 && echo made")
        assert all("made" in text for text in said.values()), said
        yield made


def describe(nodes: StackCluster, files: list[str], more: list[str], r0: str = "") -> None:
    """cluster.toml with these lines in the first file system, and these further sections."""
    text = nodes.lab.config_path.read_text()
    first = ["[filesystem.share0]", 'resource = "r0"', f'mount = "{MOUNT}"', "journal = 8", *files]
    nodes.changes = {
        f'disk = "{DISK}"': f'{r0}\ndisk = "{BELOW}"',
        text[text.index("[resource.r1]") :]: "\n".join((*first, *more, "")),
    }


def both_still_write(nodes: StackCluster) -> None:
    before = nodes.both(COUNT)
    nodes.until(lambda: all(count not in ("", before[node]) for node, count in nodes.both(COUNT).items()), "both write")


def both_see(nodes: StackCluster, mib: int) -> None:
    """GFS2 tells the other node of new blocks only every 30 s (statfs_quantum)."""
    assert [seen(nodes, node)[0] for node in (N1, N2)] == [mib, mib]
    nodes.until(lambda: all(seen(nodes, node)[1] > mib - 10 for node in (N1, N2)), "the file system has grown", 300)


def stop_writing(nodes: StackCluster) -> None:
    nodes.both("touch /run/writer.stop")
    nodes.until(lambda: nodes.both("pgrep -x writer") == {N1: "", N2: ""}, "the writers end")
    assert nodes.both(WRONG) == {N1: "", N2: ""}


def test_a_second_disk_a_second_file_system_and_larger_disks(nodes):
    describe(nodes, ['size = "100M"'], [])
    nodes.up("-q")
    nodes.both(WRITER)
    with following("storage#Adding a disk to a GFS2", nodes) as page:
        more = [*(page.line() for _ in range(4)), "ping_timeout = 50"]
        also_on, size = page.line(), page.line()
        describe(nodes, [also_on, size], more)
        page.type("orchestrate plan", code=10)
        page.type("orchestrate up")
        both_see(nodes, 280)
        both_still_write(nodes)
        more += [*(page.line() for _ in range(5)), "journal = 8"]
        describe(nodes, [also_on, size], more)
        page.type("orchestrate up")
    nodes.sh(N1, "echo kept >/srv/archive/file")
    assert nodes.sh(N2, "cat /srv/archive/file") == "kept\n"
    both_still_write(nodes)
    stop_writing(nodes)

    describe(nodes, [also_on, 'size = "360M"'], more, r0='size = "240M"')
    assert f"orchestrate down --node {N2}" in nodes.up(code=3).err
    assert nodes.run("down", "--node", N2).code == 0
    print(nodes.up().err)
    both_see(nodes, 360)

    describe(nodes, [], more[:5])  # as if somebody had done all that by hand
    assert "successfully resized" in nodes.sh(N1, f"lvextend -L +8M {DEVICE}")
    assert nodes.run("plan").code == 0
    assert f"type on {N2}: lvchange --refresh vg_share0/share0" in nodes.run("status").out
    assert 'also_on = ["r1"]' in nodes.run("check").out
    nodes.both("umount /srv/archive; lvchange -an vg_share0/archive")
    assert nodes.run("down").code == 0

    describe(nodes, [also_on, 'size = "368M"'], more)
    nodes.up("-q")
    assert nodes.both(WRONG) == {N1: "", N2: ""}
    assert nodes.run("down").code == 0
