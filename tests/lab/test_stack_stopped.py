"""The whole file server is taken down, and what is wrong on a node is found before it starts again.

After the scenarios that need it up, so that it is not started once more for them.
"""

from __future__ import annotations

import pytest

from tests.lab.cluster import N1, N2
from tests.lab.stack_cluster import NAME, NOTHING_LEFT, ONCE, VG, StackCluster

pytestmark = pytest.mark.timeout(1500)
FOREIGN_GROUP = f"""
truncate -s 32M /root/foreign.img && losetup /dev/loop0 /root/foreign.img && vgcreate --config global/use_lvmlockd=0 {VG} /dev/loop0
"""


def test_down_goes_strictly_backwards(serving: StackCluster) -> None:
    needs = {item["key"]: item["needs"] for item in serving.run("plan", "--down", "--json").json()["items"]}
    serving.machine = "down"
    down = serving.run("down")
    assert down.code == 0, down.err
    done: set[str] = set()
    for record in serving.records():
        if record["kind"] == "intent":
            assert set(needs[record["key"]]) <= done, f"{record['key']} went before what stood on it"
        # the kernel tells of it before drbdadm ends
        if record["kind"] == "outcome" or record.get("key", "").startswith("demote:"):
            done.add(record["key"])
        # another lane's look saw it first
        if record["kind"] == "moved" and record["to"] == "Down" and " on " in record["resource"]:
            layer, _, node = record["resource"].rpartition(" on ")
            done.add(f"stop-layer:{layer.replace(' ', '-')}:{node}")
    assert set(needs) <= done
    serving.machine = "one"
    for node, left in serving.both(NOTHING_LEFT).items():
        assert left == "", f"{node}: {left}"
    assert serving.run("down", "--json").json()["steps_sent"] == 0


@pytest.mark.long
def test_two_keys(stopped: StackCluster) -> None:
    stopped.sh(N2, "cp -p /etc/corosync/authkey /root; head -c 256 /dev/urandom >/etc/corosync/authkey")
    try:
        said = stopped.up(code=3)
        assert "same-key" in said.err
        assert N1 in said.err
        assert N2 in said.err
        assert "corosync runs" not in "".join(stopped.both(NOTHING_LEFT).values())
    finally:
        stopped.sh(N2, "mv /root/authkey /etc/corosync/authkey")


@pytest.mark.long
def test_a_foreign_group_of_the_same_name(stopped: StackCluster) -> None:
    """It can be made only while ours is not seen: the stack is down. Without it everything comes up again."""
    made = stopped.sh(N1, FOREIGN_GROUP)
    try:
        assert "successfully created" in made, made
        said = stopped.run("up")
        assert said.code in (3, 4), said
        assert "Multiple VGs found with the same name: skipping " + VG in said.err or "/dev/loop0" in said.err, said.err
        assert stopped.layers()[N1]["active " + NAME] == "Down"
    finally:
        stopped.sh(N1, "losetup -d /dev/loop0; rm /root/foreign.img")
    stopped.up()
    stopped.assert_serving()
    assert stopped.made_once() == ONCE
