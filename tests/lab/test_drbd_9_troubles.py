"""What people do to a pair with a tie-breaker on a real DRBD 9, and whether `status` and its advice are true then."""

from __future__ import annotations

import shutil

import pytest

from fixtures.lab.notes import install
from tests.lab.cluster import N1, N2
from tests.lab.service_pair import ServicePair
from tests.lab.three_nodes import N3, Three

pytestmark = [pytest.mark.long_run, pytest.mark.long, pytest.mark.timeout(900)]


@pytest.fixture
def voted(drbd_9, tmp_path):
    """Two copies and a tie-breaker; the first node is Primary."""
    made = Three(drbd_9, tmp_path)
    made.reset()
    made.up()
    return made


@pytest.fixture
def service(drbd_9, tmp_path):
    """The same with a service."""
    Three(drbd_9, tmp_path).reset()
    install(drbd_9)
    pair = ServicePair(drbd_9, tmp_path)
    pair.up()
    return pair


def words(said):
    return " ".join(f"{said.out} {said.err}".split())


def follow_advice(cluster):
    """Type what `status` advises, until it advises nothing. Returns the commands."""
    typed = []
    while advice := cluster.run("status", "--json").json()["advice"]:
        assert advice["argv"], advice
        assert len(typed) < 4, typed
        typed.append(advice["argv"])
        if advice["machine"]:
            cluster.do(advice["machine"], " ".join(advice["argv"]))
        else:
            said = cluster.run(*advice["argv"][3:])
            assert said.code == 0, words(said)
    return typed


def test_nothing_is_taken_over_from_a_primary_without_quorum_setting(service):
    log = service.folder / "supervise.log"
    with service.supervisor():
        service.sh(N1, "drbdsetup resource-options r0 --quorum=off")
        service.until(lambda: "quorum off" in service.sh(N2, "cat /var/lib/orchestrate/unguarded/*"), "it is on record")
        assert "quorum off" in words(service.run("status"))
        assert "quorum off" in words(service.run("check"))
        service.lab.cut(N1)
        service.lab.cut(N1, "mgmt")
        service.until(lambda: "guards-in-force" in log.read_text(), "the take-over is refused", 120)
        assert "role:Secondary" in service.sh(N2, "drbdadm status r0 | head -n 1")
    service.lab.heal()


def test_a_service_moves_without_its_tie_breaker(service):
    service.lab.power_off(N3)
    said = service.run("move", "notes")
    assert (said.code, service.serves()) == (0, [N2]), words(said)
    assert N3 in words(said)


def test_a_secondary_that_was_put_back_to_a_snapshot_is_copied_again(voted):
    disk, snapshot = voted.lab.layout.node(N2) / "disk1.img", voted.folder / "snapshot.img"
    voted.do(N2, "drbdadm down r0")
    shutil.copy(disk, snapshot)
    for block in (1, 2):
        voted.write(N1, block, "later")
        voted.up()
        voted.do(N2, "drbdadm down r0")
    with disk.open("r+b") as image:
        image.write(snapshot.read_bytes())
    voted.do(N2, "blockdev --flushbufs /dev/ubdb")
    kept = voted.image(N1)
    assert follow_advice(voted)
    assert voted.image(N1) == voted.image(N2) == kept


def test_a_primary_without_a_disk_is_seen(voted):
    voted.do(N1, "drbdadm secondary r0")
    voted.do(N3, "drbdadm primary r0")
    said = words(voted.run("status"))
    assert "cannot be used" not in said
    assert "not-served" not in words(voted.run("supervise", "--check"))
    assert "tie-breaker-is-primary" in words(voted.up(code=3))


def test_two_detached_disks_are_not_blamed_on_the_network(voted):
    voted.write(N1, 1, "common")
    voted.do(N2, "drbdadm detach r0")
    voted.do(N1, "drbdadm detach --force r0")
    assert "network" not in words(voted.run("status")), voted.run("status").out
    assert voted.run("status", "--json").json()["advice"]["argv"][-1] == "up"


def test_after_a_power_cut_of_both_the_archive_says_what_it_has(voted):
    voted.do(N1, "mkfs.ext4 -q -E nodiscard /dev/drbd1 8M")
    voted.force_alone(N1)
    voted.do(N1, "mount /dev/drbd1 /mnt; echo minority >/mnt/only-here; sync")
    voted.until(lambda: voted.peers(N2)[N1] != "Connected", "the others have lost it")
    voted.do(N2, "drbdadm primary r0; mount /dev/drbd1 /mnt; echo majority >/mnt/there; sync")
    for node in (N1, N2):
        voted.lab.power_off(node)
    voted.lab.heal()
    for node in (N1, N2):
        voted.lab.power_on(node)
    assert "only-here" in words(voted.run("recover-splitbrain", "r0", "--plan"))
    (shown,) = voted.run("recover-splitbrain", "r0", "--plan", "--json").json()
    said = voted.run("recover-splitbrain", "r0", "--victim", N1, "--shown", shown["token"])
    assert said.code == 0, words(said)
    (archive,) = (voted.folder / "archives").glob(f"*{N1}*/")
    told = words(voted.run("splitbrain", "show", str(archive)))
    assert "changed 0 blocks (" not in told
    copy = voted.folder / "only-here"
    taken = voted.run("splitbrain", "extract", str(archive), "--file", "only-here", "--to", str(copy))
    assert taken.code == 0, f"{words(said)}\n{told}\n{words(taken)}"
    assert copy.read_text() == "minority\n"


def test_what_was_written_after_a_take_over_is_copied_after_a_power_cut(voted):
    """The block is in an extent that was written to while the node was Secondary."""
    voted.write(N1, 1, "common")
    voted.lab.power_off(N1)
    voted.until(lambda: voted.peers(N2)[N1] != "Connected", "the others have lost it")
    voted.up(code=6)
    voted.write(N2, 2, "after the take-over")
    voted.lab.power_off(N2)
    voted.lab.power_on(N2)
    voted.do(N2, "drbdadm up r0")
    assert "out-of-sync:4096" in voted.sh(N2, "drbdsetup status --statistics r0")


def test_an_old_copy_that_is_down_is_marked_outdated(voted):
    voted.do(N2, "drbdadm down r0")
    voted.write(N1, 1, "newer")
    voted.lab.cut(N2)
    voted.resource("connect_deadline = 8")
    voted.up(code=5)
    voted.do(N2, "drbdadm down r0; drbdadm attach r0 || drbdadm up r0")
    assert "disk:Outdated" in voted.sh(N2, "drbdadm status r0")
