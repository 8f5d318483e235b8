"""Only DRBD's own connection is cut: the cluster sees both nodes, so one set of locks stands on two disks. GFS2
notices, and withdraws on one node; who serves on is not ours to say. No fencing."""

from __future__ import annotations

from pathlib import Path

import pytest

from fixtures.lab.config import _fence
from tests.lab.cluster import N1, N2
from tests.lab.drama_support import ONE_AGENT, UNFENCED, Files, recover
from tests.lab.kinds import PLAIN_SAMBA, on_pair
from tests.lab.stack_cluster import NAME, SPEC, StackCluster
from tests.lab.survivor import until, writing

pytestmark = [on_pair(PLAIN_SAMBA), pytest.mark.long, pytest.mark.release_kernel, pytest.mark.timeout(1800)]

CHECK = """
drbdadm up r0 && drbdadm disconnect r0 && drbdadm primary r0 &&
    dmsetup create check --table "0 $(($(blockdev --getsz /dev/drbd1) - 2048)) linear /dev/drbd1 2048" && fsck.gfs2 -n /dev/mapper/check
code=$?
dmsetup remove check; drbdadm down r0
exit $code
"""
"""The volume, without LVM's locks."""


@pytest.fixture
def unfenced(own_copy: StackCluster) -> StackCluster:
    """Both serve."""
    own_copy.changes = dict(UNFENCED)
    own_copy.up("-q", "--apply-config")
    return own_copy


def close_port(nodes: StackCluster) -> None:
    """A packet filter of one node drops it, both ways; both have noticed."""
    for way in ("INPUT", "OUTPUT"):
        nodes.sh(N2, f"for end in dport sport; do iptables-legacy -I {way} -p tcp --$end 7789 -j DROP; done")
    nodes.until(lambda: all("cs:Connected" not in nodes.proc(node) for node in (N1, N2)), "both notice", 60)


def give_agent(nodes: StackCluster, victim: str) -> None:
    """Its power switch is known now: a recovery has to use it."""
    nodes.sh(N2, "iptables-legacy -F")
    nodes.changes = {**nodes.changes, **ONE_AGENT[victim]}
    del nodes.changes[_fence(next(node for node in SPEC.plan() if node.name == victim))]


def test_one_writes_and_the_other_is_told_to(unfenced: StackCluster, tmp_path: Path) -> None:
    """The other one finds a disk that is not as its locks say, and withdraws before it has written anything: nothing is
    lost."""
    files = Files(unfenced)
    files.put(N1, "same")
    files.of[N2] = dict(files.of[N1])
    files.assert_there(N2, N1)
    close_port(unfenced)
    files.put(N1, "new", "newer")
    refusal = unfenced.smb(N2, "put /etc/hosts hosts").split()[0]  # GFS2 fails at the new file, or at its folder
    assert refusal in {"NT_STATUS_IO_DEVICE_ERROR", "NT_STATUS_OBJECT_PATH_NOT_FOUND"}
    files.put(N1, "newest")
    said = unfenced.run("status")
    assert "GFS2 has withdrawn itself" in said.out, said
    assert f"{N2} can still write, so each may have writes" in said.out, said
    give_agent(unfenced, N2)
    said = recover(unfenced, tmp_path / "archives")  # a human says so, for its file system was in use
    assert (said.code, f"{N2} changed 0 KiB so far, but " in said.err) == (3, True), said
    (found,) = unfenced.run("recover-splitbrain", "r0", "--plan", "--json").json()
    said = recover(unfenced, tmp_path / "archives", "--victim", N2, "--shown", found["token"])
    assert said.code == 0, said
    unfenced.assert_serving()
    for node in (N1, N2):
        files.assert_there(node, N1)


def test_both_write_on_until_one_withdraws(unfenced: StackCluster, tmp_path: Path) -> None:
    """Each has locks on a file of its own, and room: both go on, until one needs new room. What that one has
    acknowledged until then is on its own disk alone, and then in the archive."""
    hung: set[str] = set()

    def one_has_withdrawn() -> bool:
        hung.update(node for node, layers in unfenced.layers().items() if "Hung" in layers.values())
        return bool(hung)

    with writing(unfenced) as writers:
        close_port(unfenced)
        until(one_has_withdrawn, "one withdraws", 300)
        (victim,) = hung
        survivor = N1 if victim == N2 else N2
        last = writers[survivor].last
        until(lambda: writers[survivor].last > last + 20, "the other one writes on", 60)
    acked = {node: writer.last for node, writer in writers.items()}
    give_agent(unfenced, victim)
    (found,) = unfenced.run("recover-splitbrain", "r0", "--plan", "--json").json()
    print(
        f"\n{victim} withdrew after {acked[victim]} writes, {survivor} has {acked[survivor]}; "
        f"{ ({side['node']: side['changed_kib'] for side in found['sides']}) } KiB changed"
    )
    archives = tmp_path / "archives"
    said = recover(unfenced, archives, "--victim", victim, "--shown", found["token"])
    assert said.code == 0, said
    unfenced.assert_serving()
    for node in (N1, N2):
        assert numbers(unfenced.sh(node, f"cat /srv/{NAME}/by-{survivor}")) >= acked[survivor]
    (folder,) = (path for path in archives.iterdir() if path.is_dir())
    assert (
        unfenced.run(
            "splitbrain", "extract", str(folder), "--file", f"by-{victim}", "--to", str(tmp_path / "lost")
        ).code
        == 0
    )
    assert numbers((tmp_path / "lost").read_text()) >= acked[victim]
    assert unfenced.run("down").code == 0
    checked = unfenced.sh(survivor, f"({CHECK}) 2>&1; echo fsck said $?")
    assert checked.endswith("fsck said 0\n"), checked


def numbers(text: str) -> int:
    """How many a writer's file has, all of them there and in order."""
    found = [int(line) for line in text.split()]
    assert found == list(range(1, len(found) + 1))
    return len(found)
