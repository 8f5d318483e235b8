"""Three nodes on a real DRBD 9. Any side of a split brain can lose, and what it had comes back from its archive byte
for byte."""

from __future__ import annotations

import pytest

from fixtures.lab import LabError
from tests.lab.cluster import N1, N2
from tests.lab.three_nodes import ALL, N3, Three

pytestmark = [pytest.mark.long_run, pytest.mark.long]


@pytest.fixture
def voted(drbd_9, tmp_path):
    """Two blank copies and a tie-breaker."""
    made = Three(drbd_9, tmp_path)
    made.reset()
    return made


@pytest.fixture
def copies(voted):
    """Three copies, and the first node is Primary."""
    voted.changes["storage = false"] = "storage = true"
    voted.up()
    return voted


def all_have(copies, image):
    assert [copies.image(node) == image for node in ALL] == [True] * 3
    assert copies.whole(), copies.run("status").out


@pytest.mark.parametrize("down", [False, True], ids=["running", "all-down"])
def test_the_node_that_was_alone_loses(copies, down):
    copies.split()
    copies.meet()
    for node in ALL if down else ():
        copies.do(node, "drbdadm down r0")
    lost, kept = copies.image(N1), copies.image(N2)
    assert "recover-splitbrain r0" in copies.up(code=3).err
    copies.recover(N1, N2)
    all_have(copies, kept)
    assert copies.restored(N1, N2) == lost != kept


def test_the_majority_loses(copies):
    copies.split()
    copies.meet()
    lost, kept = copies.image(N2), copies.image(N1)
    said = copies.run("recover-splitbrain", "r0", "--victim", N3)
    assert (said.code, f"between {N1} and {N2}" in said.err) == (3, True)
    copies.recover(N2, N1)
    all_have(copies, kept)
    assert copies.restored(N2, N1) == lost


def test_each_node_has_changes_of_its_own(copies):
    copies.split()
    copies.force_alone(N3)
    copies.write(N3, 4, "third")
    copies.do(N2, "drbdadm secondary r0; drbdadm primary --force r0")
    copies.write(N2, 5, "second")
    copies.meet()
    before = {node: copies.image(node) for node in ALL}
    copies.recover(N1, N3, code=3)
    copies.recover(N2, N3)
    all_have(copies, before[N3])
    assert [copies.restored(node, N3) == before[node] for node in (N1, N2)] == [True, True]


def test_the_third_node_is_off(copies):
    copies.split()
    copies.lab.power_off(N3)
    copies.meet()
    kept = copies.image(N2)
    copies.recover(N1, N2, code=6)
    assert copies.image(N1) == kept
    copies.lab.power_on(N3)
    copies.up()
    all_have(copies, kept)


def test_a_supervisor_has_another_copy_serve_and_the_lost_one_catch_up(copies):
    with copies.supervisor():
        copies.lab.power_off(N1)
        copies.until(lambda: "Primary" in copies.sh(N2, "drbdadm role r0"), "the second node is Primary")
        copies.write(N2, 3, "took over")
        kept = copies.image(N2)
        copies.lab.power_on(N1)
        copies.until(copies.whole, "all three are whole", 120)
    all_have(copies, kept)


def test_a_write_that_failed_without_quorum_is_found(voted):
    """It is on the Primary's disk alone, and DRBD calls both copies equal."""
    voted.resource('verify_alg = "crc32c"')
    voted.up()
    voted.write(N1, 1, "common")
    voted.lab.cut(N1)
    with pytest.raises(LabError, match="Input/output error"):
        voted.write(N1, 2, "under way")
    voted.lab.heal()
    voted.until(lambda: voted.sh(N1, "drbdadm status").count("disk:UpToDate") == 2, "DRBD calls them equal")
    assert voted.image(N1) != voted.image(N2)
    assert voted.state()["state"] == "Suspect"
    assert "orchestrate verify r0" in voted.run("status").out
    found = voted.run("verify", "r0", "--json")
    assert (found.code, found.json()["runs"]) == (10, [[1026, 1]]), found


def test_the_survivor_keeps_the_vote_of_its_tie_breaker(voted):
    voted.up()
    voted.split()
    voted.meet()
    lost, kept = voted.image(N1), voted.image(N2)
    voted.do(N2, "echo recovery begins >/dev/kmsg")
    voted.recover(N1, N2)
    assert "quorum( yes -> no )" not in voted.sh(N2, "dmesg").partition("recovery begins")[2]
    assert voted.image(N1) == kept
    assert voted.restored(N1, N2) == lost


@pytest.mark.parametrize("storage", ["true", "false"])
def test_one_node_after_the_other_is_restarted(voted, storage):
    voted.changes["storage = false"] = f"storage = {storage}"
    voted.up()
    voted.write(N1, 1, "common")
    for words in (("restart", "--rolling"), ("status",), ("check",), ("down",), ("up",)):
        said = voted.run(*words)
        assert said.code == 0, said
    assert voted.image(N1) == voted.image(N2)


BY_HAND = """sed -i 's/usage-count yes/usage-count no/' /etc/drbd.d/global_common.conf
echo 'resource r0 {
  device /dev/drbd1; disk /dev/ubdb; meta-disk internal;
  options { quorum majority; on-no-quorum io-error; }
  disk { c-plan-ahead 0; resync-rate 100M; }
  net { ping-int 1; ping-timeout 30; }
  on linux-nas01 { node-id 4; address 10.98.0.11:7789; }
  on linux-nas02 { node-id 0; address 10.98.0.12:7789; }
  on linux-nas03 { node-id 1; address 10.98.0.13:7789; }
  connection-mesh { hosts linux-nas01 linux-nas02 linux-nas03; }
}' >/etc/drbd.d/r0.res
drbdadm create-md --force r0; drbdadm up r0"""


def test_three_copies_that_were_made_by_hand_are_recovered(voted):
    """Their numbers are not those that `orchestrate` would give."""
    nodes = voted.lab.config_path.read_text().partition("[resource.r0]")[0].replace("storage = false", "")
    voted.at = voted.lab.config_path.with_name("by-hand.toml")
    voted.at.write_text(
        f"{nodes}[resource.r0]\nprimaries = 1\n".replace("journal.jsonl", str(voted.folder / "j.jsonl"))
    )
    for node in ALL:
        voted.do(node, BY_HAND)
    voted.do(N1, "drbdadm wait-connect r0; drbdadm new-current-uuid --clear-bitmap r0; drbdadm primary r0")
    files = [voted.sh(node, "cat /etc/drbd.d/r0.res") for node in ALL]
    voted.split()
    voted.meet()
    lost, kept = voted.image(N1), voted.image(N2)
    assert "recover-splitbrain r0" in voted.run("status").out
    voted.recover(N1, N2)
    all_have(voted, kept)
    assert voted.restored(N1, N2) == lost != kept
    assert [voted.sh(node, "cat /etc/drbd.d/r0.res") for node in ALL] == files
