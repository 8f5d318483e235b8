"""What most pairs run, on real kernels: two nodes with DRBD 9. The lab's third node takes no part."""

from __future__ import annotations

import pytest

from fixtures.lab import LabSpec
from fixtures.lab.config import cluster_toml
from fixtures.lab.notes import install, writing
from tests.lab.cluster import N1, N2
from tests.lab.service_pair import ServicePair
from tests.lab.three_nodes import Three

pytestmark = [pytest.mark.long_run, pytest.mark.long]


@pytest.fixture
def two(drbd_9, tmp_path):
    """Blank nodes, and a cluster.toml that has two of them."""
    made, whole = Three(drbd_9, tmp_path), drbd_9.config_path.read_text()
    made.reset()
    drbd_9.config_path.write_text(cluster_toml(drbd_9.layout, LabSpec()))
    yield made
    drbd_9.config_path.write_text(whole)


def part(two):
    """Two Primaries have lost each other."""
    two.up()
    two.do(N1, "mkfs.ext4 -q -E nodiscard /dev/drbd1 4M")
    two.lab.cut(N1)
    two.until(lambda: "Connected" not in (two.peers(N1)[N2], two.peers(N2)[N1]), "they have lost each other")


def test_both_wrote_and_the_victim_comes_back_from_its_archive(two):
    part(two)
    two.write(N1, 2, "first")
    two.write(N2, 3, "second")
    two.meet()
    lost, kept = two.image(N1), two.image(N2)
    assert "recover-splitbrain r0" in two.up(code=3).err
    two.recover(N1, N2)
    assert two.image(N1) == two.image(N2) == kept
    assert two.restored(N1, N2) == lost != kept


@pytest.mark.parametrize("supervised", [False, True], ids=["up", "supervise"])
def test_only_one_wrote_and_the_other_one_follows_without_a_hand(two, supervised):
    part(two)
    two.write(N2, 3, "served on")
    kept = two.image(N2)
    two.do(N2, "dmesg -C")
    two.meet()
    if supervised:
        with two.supervisor():
            two.until(lambda: two.state()["state"] == "DualPrimary", "both serve again")
    else:
        two.up()
    assert two.image(N1) == two.image(N2) == kept
    assert " role( Primary -> Secondary )" not in two.sh(N2, "dmesg")


def test_a_service_moves_and_is_taken_over(two):
    pair = ServicePair(two.lab, two.folder)
    install(two.lab)
    pair.up()
    with pair.supervised() as asked:
        with writing(two.lab) as writer:
            assert pair.run("move", "notes").code == 0
            pair.until(pair.idle, "the supervisor has seen it")
            two.lab.hang(N2)
            pair.until(lambda: pair.serves_alone(N1), "the first node serves again")
        assert f"off {N2}" in asked
        two.lab.power_on(N2)
        pair.until(lambda: pair.state()["state"] == "Primary", "the second node has caught up", 120)
    assert pair.serves() == [N1]
    assert writer.answered.keys() <= pair.written(N1)
    assert pair.run("down").code == 0
    assert two.image(N1) == two.image(N2)


def test_a_secondary_that_lost_power_beside_an_idle_primary_comes_back(two):
    """Its activity log marks what was written last, and DRBD copies none of it."""
    two.resource("primaries = 1")
    two.up()
    two.write(N1, 1, "common")
    two.lab.power_off(N2)
    two.until(lambda: two.peers(N1)[N2] != "Connected", "the Primary has lost it")
    two.lab.power_on(N2)
    two.up()
    assert two.whole()
    assert two.image(N1) == two.image(N2)
