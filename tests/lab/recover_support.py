"""The set-up that `test_recover.py` shares with other tests."""

from __future__ import annotations

import hashlib
from pathlib import Path

import pytest

from orchestrator.subjects.splitbrain.archive import Archive
from orchestrator.subjects.splitbrain.restore_image import restore_victim_image
from tests.lab.cluster import N1, N2, Cluster
from tests.lab.saved import copy_of, gi, image_of

pytestmark = pytest.mark.timeout(1200)  # on a busy machine everything that is read twice takes its time
VICTIM, SURVIVOR = N2, N1
LONG = 400.0
"""Seconds a recovery may take before the test gives up: everything is read twice, on nodes that may share their cores
with others."""
WRITES = {
    # node: runs of 4 KiB blocks that it writes alone; block 5 is written by both
    N1: ((0, 1), (5, 1), (300, 40)),
    N2: ((5, 1), (63, 2), (777, 1), (2000, 900), (9000, 1)),
}


def split(cluster: Cluster) -> None:
    """Both Primaries cut off, each writes; healed: StandAlone and StandAlone."""
    cluster.lab.cut(N2, "repl")
    cluster.until(lambda: all("cs:Connected" not in cluster.proc(node) for node in (N1, N2)), "both notice", 60)
    for node, runs in WRITES.items():
        cluster.sh(
            node,
            "\n".join(
                f"dd if=/dev/urandom of=/dev/drbd1 bs=4096 count={count} seek={first} conv=notrunc,fsync 2>/dev/null"
                for first, count in runs
            ),
        )
    cluster.lab.heal(N2)
    cluster.until(lambda: all("cs:StandAlone" in cluster.proc(node) for node in (N1, N2)), "both give up", 60)


@pytest.fixture
def torn(pair: Cluster) -> Cluster:
    """Both Primaries wrote alone, both StandAlone, the link whole again."""
    split(pair)
    return pair


def shown(cluster: Cluster) -> str:
    """What --plan says, as JSON; it changes nothing."""
    before = [gi(cluster, node) for node in (N1, N2)]
    said = cluster.run("recover-splitbrain", "r0", "--plan", "--json")
    assert said.code == 10, said
    assert [gi(cluster, node) for node in (N1, N2)] == before
    (found,) = said.json()
    assert found["split_brain"]
    assert found["common_ancestor"]
    assert found["harmless_victim"] is None
    assert {side["node"]: side["changed_kib"] > 0 for side in found["sides"]} == {N1: True, N2: True}
    token: str = found["token"]
    return token


def archive_in(tmp_path: Path) -> Path:
    """The one archive; the report of the recovery is beside it."""
    (folder,) = (path for path in (tmp_path / "archives").iterdir() if path.is_dir())
    assert folder.with_name(f"{folder.name}.report.txt").exists()
    return folder


def discards(cluster: Cluster) -> list[tuple[str, str, str]]:
    return [claim for claim in cluster.claims() if claim[1] == "discard-changes"]


def same_disks(cluster: Cluster, size: int) -> str:
    """sha256 of both sides' data, once it is the same."""
    sums = {node: image_of(cluster, node, size) for node in (N1, N2)}
    assert sums[N1] == sums[N2]
    return sums[N1]


def check_recovery(torn: Cluster, tmp_path: Path) -> None:
    assert torn.state()["state"] == "SplitBrain"
    refused = torn.run("up")
    assert (refused.code, "SplitBrain" in refused.err) == (3, True)
    for words, why in (
        ((), "both nodes may have changes"),
        (("--victim", VICTIM), "you have not seen yet"),
        (("--victim", VICTIM, "--shown", "0123456789"), "changed since you looked"),
    ):
        said = torn.run("recover-splitbrain", "r0", *words)
        assert (said.code, why in said.err) == (3, True), said
    assert torn.run("recover-splitbrain", "r0", "--victim", "nobody").code == 2
    token = shown(torn)
    size = int(torn.sh(N1, "cat /sys/class/block/drbd1/size")) * 512
    kept, lost = (image_of(torn, node, size) for node in (SURVIVOR, VICTIM))
    base = tmp_path / "base.img"
    copy_of(torn, SURVIVOR, "/dev/drbd1", base)
    said = torn.run(
        "recover-splitbrain",
        "r0",
        "--victim",
        VICTIM,
        "--shown",
        token,
        "--archive",
        str(tmp_path / "archives"),
        timeout=LONG,
    )
    assert said.code == 0, said.err
    torn.assert_dual_primary()
    assert same_disks(torn, size) == kept
    assert discards(torn) == [(VICTIM, "discard-changes", "0")]
    assert torn.sh(N1, "ls /var/lib/orchestrate/recovery") == "" == torn.sh(N2, "ls /var/lib/orchestrate/recovery")
    folder = archive_in(tmp_path)
    assert restore_victim_image(Archive.open(folder), base, lambda *_: None)
    assert hashlib.sha256(base.read_bytes()).hexdigest() == lost, "the victim's image, byte for byte"
    again = torn.run("recover-splitbrain", "r0")
    assert (again.code, "not split brain" in again.err) == (3, True)
