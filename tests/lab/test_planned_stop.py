"""Both nodes serve, and one is stopped in a bad state. No node is fenced, and the clients only pause.

With `-s`, the tests print the pauses.
"""

from __future__ import annotations

import pytest
from attrs import define

from fixtures.lab.layout import CLIENT
from tests.lab.cluster import N1, N2, Cluster
from tests.lab.kinds import CTDB, on_pair
from tests.lab.office import PATIENCE_SECONDS, Writer, reboot, until

pytestmark = [on_pair(CTDB), pytest.mark.timeout(4 * PATIENCE_SECONDS)]

NFS_ADDRESS, OTHER_ADDRESS = "10.99.0.50", "10.99.0.51"
CHANGES = {
    "[samba]": '[export.work]\nwrite = ["10.99.0.0/24"]\n\n[supervise]\nwithout = ["alerts", "backup"]\non_nodes = true\n\n[samba]',
}
MOUNTS = {
    "/mnt/cifs50": f"-t cifs //{NFS_ADDRESS}/share0 -o guest,hard,nosharesock",
    "/mnt/cifs51": f"-t cifs //{OTHER_ADDRESS}/share0 -o guest,hard,nosharesock",
    "/mnt/nfs": f"-t nfs {NFS_ADDRESS}:/srv/share0/work -o vers=4.2",
}
# A fence of the first node takes longer, because it begins with a delay. An NFS client may wait for its grace period of 20 s.
LONGEST_PAUSE_SECONDS = {"/mnt/cifs50": 15, "/mnt/cifs51": 15, "/mnt/nfs": 35}
FAULTS = "cd /sys/module/drbd/parameters; echo 100 >fault_rate; echo {} >enable_faults"
SLOW_RESYNC = "drbdadm disk-options --resync-rate=250K r0 && drbdadm invalidate r0"
USUAL_RATE = "drbdadm disk-options --resync-rate=400M r0"
PEER = {N1: N2, N2: N1}


@define
class Server:
    pair: Cluster
    writers: list[Writer]

    def type(self, *words):
        return self.pair.run(*words, timeout=PATIENCE_SECONDS)

    def does(self, *words):
        said = self.type(*words)
        assert said.code == 0, said.err

    def addresses(self, node):
        listed = self.pair.lab.run(node, "ip -o addr", timeout=PATIENCE_SECONDS).stdout
        return {one for one in (NFS_ADDRESS, OTHER_ADDRESS) if f" {one}/" in listed}

    def await_both_serving(self):
        until(lambda: all(len(self.addresses(node)) == 1 for node in PEER), "an address on each node", 3)

    def pauses(self, during):
        found = {one.mount: round(one.longest_pause(), 1) for one in self.writers}
        print(f"\n{during}: {found}", flush=True)
        return found

    def assert_clients_only_paused(self, during):
        found = self.pauses(during)
        assert all(found[mount] < longest for mount, longest in LONGEST_PAUSE_SECONDS.items()), found

    def fence_requests(self):
        consoles = (self.pair.lab.layout.node(node) / "console.log" for node in PEER)
        return sum(one.read_text(errors="replace").count("asks to fence") for one in consoles)

    def fail_disk(self, node):
        self.pair.sh(node, FAULTS.format(63))
        until(lambda: "ds:Diskless/" in self.pair.proc(node), "a failed disk", 1)

    def begin_long_resync(self, target):
        self.pair.lab.run(target, SLOW_RESYNC, check=True)
        until(lambda: "cs:SyncTarget ro:Primary/Primary" in self.pair.proc(target), "a resync", 1)


@pytest.fixture(scope="module")
def served(finished):
    finished.changes = CHANGES
    made = Server(finished, [Writer(finished, mount) for mount in MOUNTS])
    made.does("up", "--apply-config")
    made.await_both_serving()
    for writer in made.writers:
        finished.lab.run(CLIENT, f"mount --mkdir {MOUNTS[writer.mount]} {writer.mount}", timeout=300, check=True)
        writer.start()
    return made


@pytest.fixture
def server(served):
    """Both nodes serve before and after each test. Afterwards, every confirmed file is on both."""
    served.await_both_serving()
    served.pauses("before")
    requests = served.fence_requests()
    yield served
    assert all(map(served.pair.lab.is_on, PEER))
    assert served.fence_requests() <= requests
    served.await_both_serving()
    for writer, node in zip(served.writers, (N1, N2, N1), strict=True):
        writer.assert_nothing_is_lost(node)


def test_down_after_a_failed_disk(server):
    server.fail_disk(N1)

    def advises_new_disk():
        task = server.type("status", "--json").json()["advice"]["task"]
        return task is not None and (task["kind"], task["node"]) == ("replace-disk", N1)

    until(advises_new_disk, "the advice to replace the disk")
    said = server.type("down", "--node", N1, "--verbose")
    assert (said.code, "r0: Down" in said.err, "unexpected" in said.err) == (0, False, False), said.err
    stop = server.pauses("down --node")
    server.pair.sh(N1, FAULTS.format(0))
    server.does("up")
    server.await_both_serving()
    server.assert_clients_only_paused("its return")
    assert all(stop[mount] < longest for mount, longest in LONGEST_PAUSE_SECONDS.items()), stop


def test_a_reboot_of_the_only_good_copy_stops_the_other_node_in_order(server):
    server.begin_long_resync(N2)
    said = server.type("down", "--node", N1)
    assert (said.code, "has the only good copy" in said.err) == (3, True), said.err
    assert all(len(server.addresses(node)) == 1 for node in PEER)
    reboot(server.pair, N1, "reboot")
    assert "withdraw" not in server.pair.sh(N2, "dmesg")
    server.pair.lab.run(N2, USUAL_RATE, check=True)
    server.await_both_serving()
    server.pauses("no node had the data")


def test_reboot_with_a_failed_disk_a_hung_smbd_and_the_nfs_server(server):
    node = next(one for one in PEER if NFS_ADDRESS in server.addresses(one))
    server.fail_disk(node)
    server.pair.lab.run(node, 'kill -STOP "$(cat /run/samba/smbd.pid)"', check=True)
    reboot(server.pair, node, "reboot")
    server.does("up")  # the supervisor may have given that disk up
    server.await_both_serving()
    server.assert_clients_only_paused("reboot and return")


def test_a_node_gets_an_address_back_after_a_power_cut(served):
    served.await_both_serving()
    served.pair.lab.power_off(N2)
    until(lambda: len(served.addresses(N1)) == 2, "both addresses on the survivor")
    served.pauses("power cut")
    served.pair.lab.power_on(N2)
    served.await_both_serving()
    served.assert_clients_only_paused("its return")


def test_poweroff_of_the_target_of_a_resync(server):
    server.begin_long_resync(N2)
    server.pair.lab.run(N2, "poweroff")
    until(lambda: not server.pair.lab.is_on(N2), "the end of the shutdown", 1)
    server.pair.lab.run(N1, USUAL_RATE, check=True)  # it has got the slow rate, and would hand it back
    server.pair.lab.power_on(N2)
    server.await_both_serving()
    server.assert_clients_only_paused("poweroff and return")


def test_rolling_restart(server):
    server.does("restart", "--rolling")
    server.assert_clients_only_paused("restart --rolling")


PLAIN_SAMBA = r"""
mkdir -p /tmp/plain/share /tmp/plain/mount /run/samba && cd /tmp/plain || exit
printf '[global]\nmap to guest = bad user\n[plain]\npath = %s\nguest ok = yes\nread only = no\nforce user = root\n' $PWD/share >smb.conf
smbd -s $PWD/smb.conf
until mount -t cifs //127.0.0.1/plain mount -o guest,hard 2>/dev/null; do sleep 1; done
python3 - <<'END'
import errno, os, subprocess, time

def sync():
    try:
        os.fsync(file)
        print("ok")
    except OSError as error:
        print(errno.errorcode[error.errno])

def reconnects():
    return next(line for line in open("/proc/fs/cifs/Stats") if "reconnects" in line)

file, before = os.open("mount/file", os.O_WRONLY | os.O_CREAT), reconnects()
os.write(file, b"before")
sync()
subprocess.run("smbcontrol -s smb.conf smbd kill-client-ip 127.0.0.1".split(), check=True)
while reconnects() == before:
    time.sleep(0.1)  # between two polls
sync()
os.write(file, b"after")
sync()
END
umount mount; smbcontrol -s smb.conf smbd shutdown
"""


def test_cifs_fails_an_fsync_after_a_reconnect_to_any_samba(served):
    """One plain smbd, without any of our code. If a newer kernel mends this, docs/reference/faults.md has to change."""
    assert served.pair.sh(CLIENT, PLAIN_SAMBA).split() == ["ok", "EBADF", "ok"]
