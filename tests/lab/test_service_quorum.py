"""A service with a tie-breaker on a real DRBD 9, without any fence agent. The longest pause of each event is printed:
`pytest -s`."""

from __future__ import annotations

import re

import pytest

from fixtures.lab import Lab
from fixtures.lab.notes import install, writing
from fixtures.lab.system import wait_until
from tests.lab.cluster import N1, N2
from tests.lab.service_events import no_network
from tests.lab.service_pair import ServicePair
from tests.lab.three_nodes import ALL, N3, Three

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]


@pytest.mark.parametrize("event", [Lab.power_off, Lab.cut, no_network])
def test_the_other_node_takes_over_and_the_first_one_catches_up(drbd_9, tmp_path, event):
    three, pair = Three(drbd_9, tmp_path), ServicePair(drbd_9, tmp_path)
    three.reset()
    install(drbd_9)
    pair.up()
    with pair.supervisor():
        with writing(drbd_9, 120) as writer:
            event(drbd_9, N1)
        print(f"\n{event.__name__}: the client waited for {writer.longest:.1f} s at most")
        drbd_9.heal()
        drbd_9.power_on(N1)
        assert wait_until(lambda: pair.sh(N1, "drbdadm status").count("disk:UpToDate") == 2, 180, 2), pair.run(
            "status"
        ).out
        pair.until(lambda: set(three.peers(N1).values()) == {"Connected"}, "it has its tie-breaker again")
    assert pair.serves() == [N2]
    assert writer.answered.keys() <= pair.written(N2)
    assert pair.run("down").code == 0
    assert three.image(N1) == three.image(N2)


def test_a_tie_breaker_is_added_and_removed_while_a_client_writes(drbd_9, tmp_path):
    three, pair = Three(drbd_9, tmp_path), ServicePair(drbd_9, tmp_path)
    three.reset()
    install(drbd_9)
    without = {re.search(rf"\[node\.{N3}\].*?\n\n", drbd_9.config_path.read_text(), re.DOTALL)[0]: ""}
    pair.changes = dict(without)
    pair.up()
    with writing(drbd_9, 120) as writer:
        pair.changes = {}
        pair.up("--apply-config")
        assert [set(three.peers(node).values()) for node in ALL] == [{"Connected"}] * 3
        assert all("majority" in said for said in pair.both("drbdsetup show").values())
        pair.changes = dict(without)
        assert "orchestrate up --yes" in pair.up(code=3).err
        pair.up("--yes")
        assert [list(three.peers(node)) for node in (N1, N2)] == [[N2], [N1]]
        assert not any("quorum" in said.replace("on-no-quorum", "") for said in pair.both("drbdsetup show").values())
        three.do(N3, "drbdadm down r0")
        assert pair.up("--json").json()["steps_sent"] == 0
    print(f"\nthe client waited for {writer.longest:.1f} s at most")
    assert (writer.refused, pair.serves()) == (0, [N1])
    assert writer.answered.keys() <= pair.written(N1)
