"""Updates, a new disk and a new node, as their pages describe them, while both nodes serve and clients write."""

from __future__ import annotations

import pytest

from fixtures.lab.layout import CLIENT
from tests.lab.cluster import DISK, N1, N2
from tests.lab.kinds import CTDB, on_pair
from tests.lab.service_pair import FAIL_DISK, MEND_DISK
from tests.lab.stack_cluster import MOUNT, NAME, UNHURRIED
from tests.lab.task_page import following
from tests.support.new_samba import NEW_SAMBA

pytestmark = [on_pair(CTDB), pytest.mark.long, pytest.mark.timeout(2400)]

ADDRESSES = ("10.99.0.50", "10.99.0.51")
WRITER = f"""
mkdir -p /mnt/$1 && mount -t cifs //$1/{NAME} /mnt/$1 -o guest,hard,nosharesock || exit
while sleep 1; do
    name=$1-$((number += 1))
    if echo $name | dd of=/mnt/$1/$name conv=fsync status=none; then echo $name; fi
done >>/run/confirmed.$1 2>>/run/errors </dev/null &
"""


@pytest.fixture(scope="module")
def nodes(finished):
    supervise = "[supervise]\nwithout = ['alerts', 'backup']\non_nodes = true\n"
    finished.changes = UNHURRIED | {"[samba]": f"{supervise}\n[samba]"}
    finished.up("-q", "--apply-config")
    for address in ADDRESSES:
        assert finished.sh(CLIENT, f"set -- {address}\n{WRITER}") == ""
    return finished


def clients_write(nodes):
    """Each client gets further, and all that was confirmed to it is there."""
    count = f"wc -l /run/confirmed.{ADDRESSES[0]} /run/confirmed.{ADDRESSES[1]}"
    before = nodes.sh(CLIENT, count).split()[:4:2]
    nodes.until(
        lambda: all(now != then for now, then in zip(nodes.sh(CLIENT, count).split()[:4:2], before, strict=True)),
        "both clients write",
        300,
    )
    confirmed = set(nodes.sh(CLIENT, "cat /run/confirmed.*").split())
    node = next(name for name in (N1, N2) if nodes.lab.is_on(name) and nodes.sh(name, f"findmnt -n {MOUNT}"))
    assert confirmed <= set(nodes.sh(node, f"grep -rhs --include='10.*' . {MOUNT}").split())


def fences(nodes):
    """What the kernels have logged of them since they booted."""
    return {
        line for said in nodes.both("dmesg | grep 'orchestrate-fence.* is off'").values() for line in said.splitlines()
    }


def is_whole(nodes, expected_fences=frozenset()):
    nodes.assert_serving()
    clients_write(nodes)
    assert nodes.sh(CLIENT, "cat /run/errors") == ""
    assert fences(nodes) <= expected_fences


def update(nodes, node, code_of_up):
    with following("updates.md", nodes) as page:
        page.left = [line.replace(N1, node) for line in page.left]
        page.type("orchestrate down --node")
        clients_write(nodes)
        assert page.left.pop(0).startswith("apt-get")
        version = nodes.sh(node, NEW_SAMBA)
        assert page.left.pop(0) == "orchestrate check"
        assert "cannot serve together" in nodes.run("check").out or not code_of_up
        boot = nodes.sh(node, "cat /proc/sys/kernel/random/boot_id")
        nodes.lab.run(node, page.left.pop(0).partition("#")[0])
        nodes.until(
            lambda: nodes.lab.run(node, "cat /proc/sys/kernel/random/boot_id").stdout not in ("", boot), "it boots", 300
        )
        nodes.lab.wait_ready(node)
        return version, page.type("orchestrate up", code_of_up)


def test_a_new_samba_is_installed_on_one_node_after_the_other(nodes):
    first, said = update(nodes, N1, 4)
    assert f"orchestrate down --node {N2}" in said.err
    second, _ = update(nodes, N2, 0)
    assert first == second
    is_whole(nodes)


def test_a_rolling_restart_needs_the_new_samba_on_both_nodes(nodes):
    pids = nodes.both("cat /run/samba/smbd.pid")
    nodes.sh(N2, NEW_SAMBA)
    refused = nodes.run("restart", "--rolling")
    assert (refused.code, f"on {N1}, install the same version" in " ".join(refused.err.split())) == (3, True), refused
    assert nodes.both("cat /run/samba/smbd.pid") == pids
    nodes.sh(N1, NEW_SAMBA)
    done = nodes.run("restart", "--rolling", timeout=900)
    assert done.code == 0, done
    is_whole(nodes)


def test_a_node_is_replaced(nodes):
    nodes.lab.power_off(N2)
    with following("replacing-a-node.md", nodes) as page:
        page.type("orchestrate fence-ack")
        clients_write(nodes)
        folder = nodes.lab.layout.node(N2)
        (folder / "cow").unlink()
        with (folder / "disk1.img").open("r+b") as disk:
            size = disk.seek(0, 2)
            disk.truncate(0)
            disk.truncate(size)
        nodes.lab.power_on(N2)
        while nodes.sh(N2, "smbd --version") != nodes.sh(N1, "smbd --version"):
            nodes.sh(N2, NEW_SAMBA)
        page.type("orchestrate plan", code=10)
        page.type("orchestrate up")
        assert page.left.pop(0) == "orchestrate move notes"
    nodes.sh(CLIENT, ": >/run/errors")  # a file that was open on the dead node is closed
    is_whole(nodes, {one for one in fences(nodes) if f"{N2} is off" in one})


def test_a_failed_disk_is_replaced(nodes):
    earlier = fences(nodes)
    nodes.sh(N1, FAIL_DISK)
    nodes.until(lambda: nodes.sh(N1, "drbdadm dstate r0 2>/dev/null").startswith("Diskless"), "it lets go of the disk")
    assert "disk lost" in nodes.run("status").out
    with following("replacing-a-disk.md", nodes) as page:
        assert page.left.pop(0) == "orchestrate move notes"
        page.type("orchestrate down --node")
        clients_write(nodes)
        assert page.left.pop(0).startswith("lvcreate")
        assert nodes.sh(N1, f"{MEND_DISK}; blkdiscard -qfz {DISK} 2>/dev/null; echo $?") == "0\n"
        page.type("orchestrate wipe")
        page.type("orchestrate up")
    is_whole(nodes, earlier)
