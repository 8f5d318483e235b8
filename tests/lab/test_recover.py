"""`recover-splitbrain` on real kernels: what is asked, what is kept, and what the pair is afterwards."""

from __future__ import annotations

import os
import re
import signal
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from orchestrator.subjects.splitbrain.archive import Archive
from tests.lab.cluster import DISK, N1, N2, Cluster
from tests.lab.recover_support import (
    LONG,
    SURVIVOR,
    VICTIM,
    WRITES,
    archive_in,
    check_recovery,
    discards,
    pytestmark,
    same_disks,
    shown,
    split,
    torn,
)
from tests.lab.saved import disk_now, gi, has, image_of

__all__ = ["pytestmark", "torn"]


MOMENTS = ("discard changes", "save changes", "connect", "record consent", "demote", "take down", "attach")
"""Steps at which the recovery is killed: when it says that it sends them."""
KILLS = int(os.environ.get("RECOVER_KILLS", "1"))
"""So many of them."""


@pytest.mark.long
def test_evidence_consent_archive_and_the_pair_whole_again(torn, tmp_path):
    check_recovery(torn, tmp_path)


@pytest.mark.long
def test_a_blip_between_two_idle_primaries_needs_no_hand(pair: Cluster) -> None:
    """8.4 rotates both identifiers when the link goes, written or not: nothing is discarded, and nobody is asked."""
    pair.sh(N1, "head -c 1048576 /dev/urandom | dd of=/dev/drbd1 bs=4k seek=100 conv=fsync 2>/dev/null")
    size = int(pair.sh(N1, "cat /sys/class/block/drbd1/size")) * 512
    before = same_disks(pair, size)
    pair.lab.cut(N2, "repl")
    pair.until(lambda: all("cs:Connected" not in pair.proc(node) for node in (N1, N2)), "both notice", 40)
    pair.lab.heal(N2)
    pair.until(lambda: all("cs:StandAlone" in pair.proc(node) for node in (N1, N2)), "both give up", 40)
    said = pair.run("recover-splitbrain", "--all", timeout=LONG)
    assert said.code == 0, said.err
    pair.assert_dual_primary()
    assert same_disks(pair, size) == before
    assert len(discards(pair)) == 1


@pytest.mark.long
def test_recovered_before_the_link_is_healed(pair: Cluster, tmp_path: Path) -> None:
    """Both still wait for each other. The victim is saved and waits, flagged; with the cable back the pair is whole."""
    pair.lab.cut(N2, "repl")
    pair.until(lambda: all("cs:Connected" not in pair.proc(node) for node in (N1, N2)), "both notice", 60)
    for node, runs in WRITES.items():
        pair.sh(
            node,
            "\n".join(
                f"dd if=/dev/urandom of=/dev/drbd1 bs=4096 count={count} seek={first} conv=notrunc,fsync 2>/dev/null"
                for first, count in runs
            ),
        )
    size = int(pair.sh(N1, "cat /sys/class/block/drbd1/size")) * 512
    kept, lost = image_of(pair, SURVIVOR, size), disk_now(pair, VICTIM, tmp_path / "lost")
    token = shown(pair)
    archives = ("--archive", str(tmp_path / "archives"))
    said = pair.run("recover-splitbrain", "r0", "--victim", VICTIM, "--shown", token, *archives, timeout=LONG)
    assert (said.code, "Connecting" in said.err) == (5, True), said  # it waited for the cable as long as it may
    pair.lab.heal(N2)
    said = pair.run("recover-splitbrain", "r0", *archives, timeout=LONG)
    assert said.code == 0, said.err
    pair.assert_dual_primary()
    assert same_disks(pair, size) == kept
    assert len(discards(pair)) == 1
    assert has(archive_in(tmp_path), lost)


@pytest.mark.long
def test_a_victim_that_lost_its_power_is_saved_before_anything_connects_it(torn: Cluster, tmp_path: Path) -> None:
    size = int(torn.sh(N1, "cat /sys/class/block/drbd1/size")) * 512
    lost, disk = image_of(torn, VICTIM, size), disk_now(torn, VICTIM, tmp_path / "lost")
    torn.lab.power_off(VICTIM)
    torn.lab.power_on(VICTIM)
    for words in (("up",), ("status",)):
        said = torn.run(*words)
        assert said.code == (3 if words == ("up",) else 10), said
    process = torn.start("supervise", "--log-format", "json")
    assert process.stderr is not None
    assert any('"alarm": "split-brain"' in line for line in process.stderr), "it ended without a word of it"
    process.terminate()
    process.communicate(timeout=60)
    assert torn.state()["state"] == "SplitBrain"
    assert image_of(torn, VICTIM, size) == lost
    token = shown(torn)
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
    folder = archive_in(tmp_path)
    assert has(folder, disk)
    manifest = Archive.open(folder).manifest
    print(f"own {manifest.victim.extents.size_kib} KiB, of which the activity log added {manifest.victim.inflated}")


@pytest.mark.long
def test_both_disks_are_only_consistent(torn: Cluster, tmp_path: Path) -> None:
    """`fencing` with a handler that is not there stands in many a file: it prevents nothing, and after a boot DRBD
    calls no disk UpToDate, for it cannot know whether its peer went on."""
    torn.both("sed -i 's/^.disk {/&\\n\\t\\tfencing resource-only;/' /etc/drbd.d/r0.res; sync /etc/drbd.d/r0.res")
    for node in (N1, N2):
        torn.lab.power_off(node)
    for node in (N1, N2):
        torn.lab.power_on(node)
    torn.both("drbdadm up r0")
    torn.until(lambda: all("cs:StandAlone" in torn.proc(node) for node in (N1, N2)), "both give up", 60)
    assert all("ds:Consistent/" in torn.proc(node) for node in (N1, N2))
    agreed = (
        "recover-splitbrain",
        "r0",
        "--victim",
        VICTIM,
        "--shown",
        shown(torn),
        "--archive",
        str(tmp_path / "archives"),
    )
    said = torn.run(*agreed, timeout=LONG)
    assert said.code == 0, said.err
    torn.assert_dual_primary()


@pytest.mark.long
def test_somebody_looks_all_the_while(torn: Cluster, tmp_path: Path) -> None:
    """drbdmeta has a detached disk to itself while it reads, so of a look and a save one comes second: it asks
    again."""
    token = shown(torn)
    torn.sh(
        VICTIM,
        ": >/run/looking\nsetsid sh -c 'while [ -e /run/looking ]; do"
        f" drbdmeta - v08 {DISK} internal get-gi; sleep 0.05; done' >/dev/null 2>&1 </dev/null &",
    )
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
    torn.sh(VICTIM, "rm /run/looking")
    assert said.code == 0, said.err
    torn.assert_dual_primary()


@pytest.mark.long
def test_two_terminals_that_agree_to_opposite_victims(torn: Cluster, tmp_path: Path) -> None:
    """One of them recovers; the other is refused, and nothing of the survivor's is gone."""
    size = int(torn.sh(N1, "cat /sys/class/block/drbd1/size")) * 512
    images = {node: image_of(torn, node, size) for node in (N1, N2)}
    disks = {node: disk_now(torn, node, tmp_path / node) for node in (N1, N2)}
    token = shown(torn)
    words = ("--shown", token, "--archive", str(tmp_path / "archives"))
    terminals = {victim: torn.start("recover-splitbrain", "r0", "--victim", victim, *words) for victim in (N1, N2)}
    with ThreadPoolExecutor(2) as pool:
        said = dict(
            zip(terminals, pool.map(lambda one: one.communicate(timeout=LONG), terminals.values()), strict=True)
        )
    codes = {victim: one.returncode for victim, one in terminals.items()}
    assert sorted(codes.values()) in ([0, 3], [0, 75]), (codes, said)
    (victim,) = [node for node, code in codes.items() if code == 0]
    torn.assert_dual_primary()
    assert same_disks(torn, size) == images[N1 if victim == N2 else N2]
    assert discards(torn) == [(victim, "discard-changes", "0")]
    assert has(archive_in(tmp_path), disks[victim])


@pytest.mark.long
def test_what_was_shown_of_an_earlier_split_allows_nothing(torn: Cluster) -> None:
    """Somebody has mended it by hand since, and they parted again: other identifiers, another decision."""
    token = shown(torn)
    torn.sh(VICTIM, "drbdadm secondary r0; drbdadm connect --discard-my-data r0")
    torn.sh(SURVIVOR, "drbdadm connect r0")
    torn.until(
        lambda: "cs:Connected ro:Secondary/Primary ds:UpToDate/UpToDate" in torn.proc(VICTIM), "it is copied", 120
    )
    torn.sh(VICTIM, "drbdadm primary r0")
    split(torn)
    before = [gi(torn, node) for node in (N1, N2)]
    said = torn.run("recover-splitbrain", "r0", "--victim", VICTIM, "--shown", token)
    assert (said.code, "changed since you looked" in said.err) == (3, True), said
    assert shown(torn) != token
    assert [gi(torn, node) for node in (N1, N2)] == before
    assert discards(torn) == []


@pytest.mark.long
def test_the_only_good_copy_is_no_victim(pair: Cluster) -> None:
    """The other side was being copied anew when the link went: it is half old, half new."""
    pair.sh(
        N2, "drbdadm secondary r0; drbdsetup disk-options 1 --c-plan-ahead 0 --resync-rate 1M; drbdadm invalidate r0"
    )
    pair.until(lambda: "cs:SyncTarget" in pair.proc(N2), "it is copied")
    pair.both("drbdadm disconnect r0")
    assert "Inconsistent" in pair.proc(N2)
    before = gi(pair, N1)
    said = pair.run("recover-splitbrain", "r0", "--victim", N1, "--shown", "0123456789")
    assert (said.code, "it is not split brain" in said.err) == (3, True), said
    assert (gi(pair, N1), discards(pair)) == (before, [])
    pair.up()
    pair.assert_dual_primary()


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("moment", MOMENTS[:KILLS])
def test_killed_at_a_step_it_goes_on(torn: Cluster, tmp_path: Path, moment: str) -> None:
    size = int(torn.sh(N1, "cat /sys/class/block/drbd1/size")) * 512
    kept, lost = image_of(torn, SURVIVOR, size), disk_now(torn, VICTIM, tmp_path / "lost")
    token = shown(torn)
    archives = ("--archive", str(tmp_path / "archives"))
    process = torn.start("recover-splitbrain", "r0", "--victim", VICTIM, "--shown", token, *archives)
    assert process.stderr is not None
    seen = []
    for line in process.stderr:
        seen.append(line.rstrip())
        if f" r0: {moment}: " in line:
            break
    os.killpg(process.pid, signal.SIGKILL)
    process.communicate()
    assert f" r0: {moment}: " in seen[-1], seen
    if MOMENTS.index(moment) % 2:
        torn.machine = "two"  # another machine, with an empty journal
    said = torn.run("recover-splitbrain", "r0", *archives, timeout=LONG)
    if said.code == 3:  # nothing was written down on the nodes yet
        said = torn.run("recover-splitbrain", "r0", "--victim", VICTIM, "--shown", shown(torn), *archives, timeout=LONG)
    assert said.code == 0, said
    torn.assert_dual_primary()
    assert same_disks(torn, size) == kept
    assert len(discards(torn)) == 1, discards(torn)
    found = [
        path for path in (tmp_path / "archives").iterdir() if path.is_dir() and not re.search(r"\.partial$", path.name)
    ]
    assert [has(path, lost) for path in found] == [True]
