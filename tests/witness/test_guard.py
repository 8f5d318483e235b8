"""The guard, with a node's /proc, /sys, /dev and /run below a folder of the test. `ip` is a list of addresses."""

from __future__ import annotations

import pytest

from orchestrator.subjects.witness import guard
from orchestrator.subjects.witness.guard import Guard, Service

SERVING = "cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate C r-----"
FROZEN = "cs:WFConnection ro:Primary/Unknown ds:UpToDate/DUnknown C s---d-"
ALONE = "cs:WFConnection ro:Primary/Unknown ds:UpToDate/Outdated C r-----"
DEMOTED = "cs:StandAlone ro:Secondary/Unknown ds:UpToDate/DUnknown r-----"
ADDRESS = "192.0.2.50/24"
ROOT_MOUNT = "1 0 8:1 / / rw shared:1 - ext4 /dev/sda1 rw\n"
NODE_MOUNTS = ROOT_MOUNT + "2 1 147:1 / /srv/my\\040vms rw - ext4 /dev/drbd1 rw\n"
CONTAINER_ROOT = "1 0 0:50 / / rw - overlay overlay rw,upperdir=/var/lib/docker/a\n"


class Node:
    def __init__(self, root):
        self.root, self.addresses, self.calls, self.broken, self.events = root, [ADDRESS], [], "", ""
        self.freeze = root / "sys/fs/cgroup/system.slice/system-web.slice/web@a.service/cgroup.freeze"
        for folder in (self.freeze.parent, root / "proc", root / "run/orchestrate", root / "dev"):
            folder.mkdir(parents=True)
        self.freeze.write_text("0")

    def new_guard(self):
        return Guard([Service("r0", 1, "192.0.2.50", ["nfs-server.service", "web@a.service"])], 1.5, self.root)

    def drbd(self, line):
        (self.root / "proc/drbd").write_text(f"version: 8.4.11 (api:1/proto:86-101)\n 1: {line}\n11: {FROZEN}\n")

    def run(self, *argv):
        self.calls.append(argv)
        if self.broken in argv:
            return None
        if "del" in argv:
            self.addresses.remove(argv[3])
        if "replace" in argv:
            self.addresses.append(argv[3])
        shown = "".join(f"2: eth0    inet {one} scope global secondary eth0\n" for one in self.addresses)
        return self.events if "events2" in argv else shown

    def state(self):
        return self.addresses, self.freeze.read_text()

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)
        return self.root / path


@pytest.fixture
def node(tmp_path, monkeypatch):
    found = Node(tmp_path)
    monkeypatch.setattr(guard, "_run", found.run)
    return found


def withdrawn(node):
    one = node.new_guard()
    node.drbd(FROZEN)
    return one.keep_safe(0.0) and one.keep_safe(1.0)


def test_while_all_is_well_and_through_a_short_freeze_it_starts_no_program(node):
    one = node.new_guard()
    assert one.keep_safe(0.0)  # DRBD is not loaded
    for now, line in enumerate((SERVING, FROZEN, ALONE, FROZEN, SERVING)):
        node.drbd(line)
        assert one.keep_safe(now * 10.0)
    assert node.calls == []


@pytest.mark.parametrize(("then", "addresses"), [(SERVING, [ADDRESS]), (ALONE, [ADDRESS]), (DEMOTED, [])])
def test_a_frozen_service_is_withdrawn_and_put_back_also_by_a_new_guard(node, then, addresses):
    assert withdrawn(node)
    assert withdrawn(node)
    assert node.state() == ([], "1")
    node.drbd(then)
    assert node.new_guard().keep_safe(0.0)
    assert node.state() == (addresses, "0")


@pytest.mark.parametrize("broken", ["show", "del"])
def test_the_watchdog_is_not_fed_if_the_address_stays(node, broken):
    node.broken = broken
    assert not withdrawn(node)


@pytest.mark.parametrize(("suspended", "addresses"), [("no", [ADDRESS]), ("user", [ADDRESS]), ("user,fencing", [])])
def test_drbd_9_is_asked(node, suspended, addresses):
    (node.root / "proc/drbd").write_text("version: 9.2.18 (api:2/proto:118-123)\n")
    node.events = f"exists resource name:r0 role:Primary suspended:{suspended} force-io-failures:no\nexists -\n"
    one = node.new_guard()
    assert [one.keep_safe(0.0), one.keep_safe(1.0)] == [True, True]
    assert node.addresses == addresses


def test_a_withdrawn_service_costs_no_process_until_its_address_is_back(node):
    assert withdrawn(node)
    node.calls.clear()
    node.write("proc/net/fib_trie", "     |-- 192.0.2.5\n        /32 host LOCAL\n")
    assert (withdrawn(node), node.calls) == (True, [])
    node.addresses.append(ADDRESS)
    node.write("proc/net/fib_trie", "     |-- 192.0.2.50\n        /32 host LOCAL\n")
    assert (withdrawn(node), node.addresses) == (True, [])


@pytest.mark.parametrize("version", [8, 9])
@pytest.mark.parametrize(
    ("disk", "peer_disk", "addresses"),
    [("Diskless", "UpToDate", [ADDRESS]), ("UpToDate", "Inconsistent", [ADDRESS]), ("Diskless", "DUnknown", [])],
)
def test_a_primary_that_reaches_no_data_gives_up_its_address(node, version, disk, peer_disk, addresses):
    node.drbd(f"cs:WFConnection ro:Primary/Unknown ds:{disk}/{peer_disk} C r-----")
    if version == 9:
        node.write("proc/drbd", "version: 9.2.18\n")
        node.events = (
            "exists resource name:r0 role:Primary suspended:no\n"
            f"exists device name:r0 volume:0 minor:1 disk:{disk}\n"
            f"exists peer-device name:r0 peer-node-id:1 conn-name:b volume:0 peer-disk:{peer_disk}\n"
        )
    one = node.new_guard()
    assert [one.keep_safe(0.0), one.keep_safe(1.0), one.is_primary] == [True] * 3
    assert node.state() == (addresses, "0")


@pytest.mark.parametrize(
    ("group", "mounts", "file", "states"),
    [
        ("machine.slice/a.scope", NODE_MOUNTS, "/srv/my vms/web.qcow2", "010"),
        ("machine.slice/a.scope", NODE_MOUNTS, "/srv/my vms2/web.qcow2", "000"),
        ("machine.slice/a.scope", NODE_MOUNTS, "/srv/my vms/paused.qcow2", "111"),
        ("qemu.slice/100.scope", NODE_MOUNTS, "/dev/dm-3", "010"),
        ("system.slice/docker-a.scope", CONTAINER_ROOT + "2 1 147:1 /a /data rw - ext4 /dev/drbd1 rw\n", "/a", "010"),
        ("system.slice/docker-a.scope", CONTAINER_ROOT.replace("/var/lib", "/srv/my\\040vms"), "/a", "010"),
        ("system.slice/docker-a.scope", CONTAINER_ROOT, "/a", "000"),
    ],
    ids=["image", "another's image", "paused", "logical volume", "bind mount", "layers", "another's container"],
)
def test_guests_on_the_device_are_frozen_with_the_service(node, group, mounts, file, states):
    before, during, after = states
    switch = node.write(f"sys/fs/cgroup/{group}/cgroup.freeze", before)
    node.write(f"sys/fs/cgroup/{group}/inner/cgroup.procs", "77\n")
    node.write("sys/class/block/drbd1/holders/dm-3", "")
    node.write("proc/self/mountinfo", NODE_MOUNTS)
    node.write("proc/77/mountinfo", mounts)
    (node.root / "proc/77/fd").mkdir()
    (node.root / "proc/77/fd/9").symlink_to(file)
    assert (withdrawn(node), withdrawn(node), switch.read_text()) == (True, True, during)
    node.drbd(ALONE)
    assert (node.new_guard().keep_safe(0.0), switch.read_text()) == (True, after)
