"""The whole drama on real kernels: two file servers lose each other without fencing, people go on working on both, and
`recover-splitbrain` brings them back together. Nothing that either side has written is lost."""

from __future__ import annotations

import hashlib
import json
from pathlib import Path

import pytest

from fixtures.lab.config import _fence
from tests.lab.cluster import N1, N2
from tests.lab.drama_support import ONE_AGENT, UNFENCED, Files, recover
from tests.lab.kinds import PLAIN_SAMBA, on_pair
from tests.lab.stack_cluster import MOUNT, NAME, PATIENCE, SPEC, VG, StackCluster

pytestmark = [on_pair(PLAIN_SAMBA), pytest.mark.long, pytest.mark.timeout(1800)]


@pytest.fixture
def files(own_copy: StackCluster) -> Files:
    """Parted, and nobody can be switched off but by hand."""
    return parted(own_copy)


def parted(nodes: StackCluster) -> Files:
    """Both serve, without fencing; there are files; the cable is cut, and both have gone on writing."""
    nodes.changes = dict(UNFENCED)
    nodes.up("-q", "--apply-config")
    made = Files(nodes)
    made.put(N1, "same", "by_survivor", "by_victim", "by_both", "gone_here", "gone_there")
    made.of[N2], made.common = dict(made.of[N1]), dict(made.of[N1])
    made.assert_there(N2, N1)
    part(nodes)
    made.put(N1, "by_survivor", "by_both", "new_here", "other_here", "more_here", "last_here")
    made.delete(N1, "gone_here")
    made.put(N2, "by_victim", "by_both", "new_there", "other_there")
    made.put(N2, "large_there", size=3_000_000)
    made.put(N2, "tiny_there", size=30)
    made.delete(N2, "gone_there")
    nodes.both("sync -f " + MOUNT)
    return made


def part(nodes: StackCluster) -> None:
    """The cable is cut, and each half is a cluster of its own that serves."""
    nodes.lab.cut(N2, "repl")
    nodes.until(lambda: all("cs:Connected" not in nodes.proc(node) for node in (N1, N2)), "both notice", 60)
    nodes.until(lambda: all(set(one.values()) == {"Up"} for one in nodes.layers().values()), "both halves serve", 120)


def planned(nodes: StackCluster) -> str:
    """`--plan` names the split, what each side has changed and what would be lost; it stops nothing. The token."""
    said = nodes.run("recover-splitbrain", "r0", "--plan")
    assert said.code == 10, said
    assert "split brain" in said.out
    said = nodes.run("recover-splitbrain", "r0", "--plan", "--json")
    assert said.code == 10, said
    (found,) = said.json()
    assert found["split_brain"]
    assert {side["node"]: side["changed_kib"] > 0 for side in found["sides"]} == {N1: True, N2: True}
    named = {one["path"] for one in found["files"]["changes"]}
    assert {"by_victim", "new_there", "by_survivor", "new_here"} <= named, found["files"]
    token: str = found["token"]
    return token


def assert_saved(files: Files, archives: Path) -> None:
    """Every file that the victim has made or changed, byte for byte."""
    (folder,) = (path for path in archives.iterdir() if path.is_dir())
    out = archives.parent / "out"
    said = files.nodes.run("splitbrain", "extract", str(folder), "--all", "--to", str(out))
    assert said.code == 0, said
    found = {
        path.name: hashlib.sha256(path.read_bytes()).hexdigest()
        for path in (out / VG / NAME).iterdir()
        if path.is_file()
    }
    assert len(files.of_the_victim) == 6
    assert {name: found.get(name) for name in files.of_the_victim} == files.of_the_victim
    one = archives.parent / "one"
    assert files.nodes.run("splitbrain", "extract", str(folder), "--file", "by_both", "--to", str(one)).code == 0
    assert hashlib.sha256(one.read_bytes()).hexdigest() == files.of[files.victim]["by_both"]


def assert_told(files: Files, archives: Path) -> None:
    """The report beside the archive has who, when and why, and the evidence of before and after."""
    (path,) = archives.glob("*.report.json")
    told = json.loads(path.read_text())
    assert (told["victim"], told["survivor"]) == (files.victim, files.survivor)
    assert told["agreed_by"].endswith("at this machine")
    assert {side["node"]: side["changed_kib"] for side in told["after"]["sides"]} == {N1: 0, N2: 0}
    assert all(side["changed_kib"] != 0 for side in told["before"]["sides"])
    keys = [step["key"] for step in told["steps"]]
    assert keys.index(f"save-changes:r0:{files.victim}") < keys.index(f"discard-changes:r0:{files.victim}")
    assert told["archive"]["files"] > 0
    assert told["archive"]["data_sha256"] in path.with_suffix(".txt").read_text()


def assert_whole(files: Files, archives: Path) -> None:
    """Both serve what the survivor had; what the victim had is in the archive."""
    files.nodes.assert_serving()
    for node in (N1, N2):
        files.assert_there(node, files.survivor)
    assert_saved(files, archives)
    assert_told(files, archives)
    said = files.nodes.run("verify", "r0", "--json")
    assert (said.code, said.json()["blocks"], said.json()["out_of_sync_kib"]) == (0, 0, 0), said
    files.put(N2, "afterwards")
    assert files.nodes.get(N1, "afterwards") == files.of[N2]["afterwards"]


def test_recovered_while_the_cable_is_still_out(files: Files, tmp_path: Path) -> None:
    """The victim is stopped, saved, and waits, flagged; the survivor serves all the while. With the cable back they
    meet."""
    nodes, archives = files.nodes, tmp_path / "archives"
    said = recover(nodes, archives, "--victim", files.victim, "--shown", planned(nodes))
    assert (said.code, "Connecting" in said.err) == (5, True), said
    files.assert_there(files.survivor, files.survivor)
    nodes.lab.heal(N2)
    said = recover(nodes, archives)
    assert said.code == 0, said
    assert_whole(files, archives)


def test_a_long_cut_in_which_nobody_wrote(own_copy: StackCluster, tmp_path: Path) -> None:
    """Each half replays the other's journal, so both have changed blocks, and no file. What differs is nothing a human
    would miss; who gives way is still a human's to say, for only blocks that did not change prove that."""
    own_copy.changes = dict(UNFENCED)
    own_copy.up("-q", "--apply-config")
    files = Files(own_copy)
    files.put(N1, "kept", "kept_too")
    files.of[N2] = dict(files.of[N1])
    own_copy.both("sync -f " + MOUNT)
    part(own_copy)
    said = own_copy.run("recover-splitbrain", "r0")
    assert (said.code, "both nodes may have changes" in said.err) == (3, True), said
    (found,) = own_copy.run("recover-splitbrain", "r0", "--plan", "--json").json()
    assert found["files"]["changes"] == [], found["files"]
    print(f"changed without a write: { ({side['node']: side['changed_kib'] for side in found['sides']}) } KiB")
    archives = tmp_path / "archives"
    assert recover(own_copy, archives, "--victim", files.victim, "--shown", found["token"]).code == 5
    own_copy.lab.heal(N2)
    said = recover(own_copy, archives)
    assert said.code == 0, said
    own_copy.assert_serving()
    for node in (N1, N2):
        files.assert_there(node, files.survivor)


def test_a_blip_that_corosync_did_not_notice(own_copy: StackCluster, tmp_path: Path) -> None:
    """Both serve, the cable is out for less than the token, and nobody writes: DRBD alone has parted. One cluster of
    locks stands on two disks, and what differs is nothing that a human would miss."""
    own_copy.changes = {**UNFENCED, "token = 5000": "token = 40000"}
    own_copy.up("-q", "--apply-config")
    files = Files(own_copy)
    files.put(N1, "kept", "kept_too")
    files.of[N2] = dict(files.of[N1])
    own_copy.both("sync -f " + MOUNT)
    own_copy.lab.cut(N2, "repl")
    own_copy.until(lambda: all("cs:Connected" not in own_copy.proc(node) for node in (N1, N2)), "both notice", 38)
    own_copy.lab.heal(N2)
    own_copy.until(lambda: all("cs:StandAlone" in own_copy.proc(node) for node in (N1, N2)), "both give up", 60)
    (found,) = own_copy.run("recover-splitbrain", "r0", "--plan", "--json").json()
    changed = {side["node"]: side["changed_kib"] for side in found["sides"]}
    print(f"changed without a write: {changed} KiB; harmless: {found['harmless_victim']}")
    assert found["files"]["changes"] == [], found["files"]
    said = recover(own_copy, tmp_path / "archives")  # what is mounted may have more in memory, and an umount writes
    assert (said.code, "both nodes may have changes" in said.err) == (3, True), said
    said = recover(own_copy, tmp_path / "archives", "--victim", files.victim, "--shown", found["token"])
    assert said.code == 0, said
    own_copy.assert_serving()
    for node in (N1, N2):
        files.assert_there(node, files.survivor)


def met_again(files: Files) -> None:
    """The cable is back, the lock managers meet, and one throws the other out, whichever it is: that one hangs for
    ever, and is the victim. The other one waits for a moment, and then serves on."""
    nodes = files.nodes
    nodes.lab.heal(N2)

    def one_is_out() -> bool:
        hung = {node for node, layers in nodes.layers().items() if "Hung" in layers.values()}
        if len(hung) == 1:
            (files.victim,) = hung
        return len(hung) == 1 and set(nodes.layers()[files.survivor].values()) == {"Up"}

    nodes.until(one_is_out, "one cluster is killed, and the other one serves", 180)
    files.assert_there(files.survivor, files.survivor)


def test_recovered_after_the_cable_is_back(files: Files, tmp_path: Path) -> None:
    """A mount that hangs for ever: only its node's power helps."""
    nodes, archives = files.nodes, tmp_path / "archives"
    met_again(files)
    agreed = ("--victim", files.victim, "--shown", planned_of_a_hung_one(files, "by hand"))
    said = recover(nodes, archives, *agreed)
    assert (said.code, "layer-hung" in said.err, "cut its power" in said.err) == (4, True, True), said
    nodes.lab.power_off(files.victim)
    nodes.lab.power_on(files.victim)
    said = recover(nodes, archives, *agreed)
    assert said.code == 0, said
    assert_whole(files, archives)


def test_a_victim_that_hangs_is_switched_off_and_on_by_the_command(files: Files, tmp_path: Path) -> None:
    """The same without a hand: its own fence agent, asked by the survivor, then everything as ever."""
    nodes, archives = files.nodes, tmp_path / "archives"
    met_again(files)
    nodes.changes = {**nodes.changes, **ONE_AGENT[files.victim]}
    del nodes.changes[_fence(next(node for node in SPEC.plan() if node.name == files.victim))]
    boot = nodes.sh(files.victim, "cat /proc/sys/kernel/random/boot_id")
    said = recover(nodes, archives, "--victim", files.victim, "--shown", planned_of_a_hung_one(files, "fence agent"))
    assert said.code == 0, said
    assert nodes.sh(files.victim, "cat /proc/sys/kernel/random/boot_id") != boot
    assert f"{files.victim} hangs" in said.err
    assert_whole(files, archives)


def planned_of_a_hung_one(files: Files, power: str) -> str:
    """It says that the victim hangs and who has to switch it off and on, and names the split; its tree may be walked
    from what its kernel remembers, or not at all, and that is said, too. The token."""
    said = files.nodes.run("recover-splitbrain", "r0", "--plan", "--json", timeout=PATIENCE)
    assert said.code == 10, said
    (found,) = json.loads(said.out)
    assert found["split_brain"]
    (choice,) = [one for one in found["choices"] if one["victim"] == files.victim]
    assert choice["power_cycle"] == power, choice
    assert f"mount {NAME}" in choice["hangs"], choice
    keys = [step["key"] for step in choice["steps"]]
    assert (f"power-cycle:r0:{files.survivor}" in keys) is (power == "fence agent") is (choice["refused"] is None), (
        choice
    )
    told, made = found["files"], "new_there" if files.victim == N2 else "new_here"
    assert made in {one["path"] for one in told["changes"]} or any(files.victim in why for why in told["unmapped"]), (
        told
    )
    token: str = found["token"]
    return token
