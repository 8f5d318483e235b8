"""Where both nodes serve, the NFS server moves while one client holds a lock and another one waits for it."""

import time

import pytest

from tests.lab.cluster import N1, N2
from tests.lab.kinds import CTDB, on_pair
from tests.lab.office import reboot

pytestmark = [on_pair(CTDB), pytest.mark.long, pytest.mark.timeout(1800)]

ADDRESS, EXPORT = "10.99.0.50", '[nfs]\nversion3 = true\n[export.work]\nwrite = ["10.99.0.0/24"]\n\n[samba]'
EXPORTED = "/srv/share0/work"
LOCK = """
import fcntl, os, sys, time
name = sys.argv[1]
file = os.open(f"/mnt/{name}/file", os.O_RDWR | os.O_CREAT | os.O_SYNC)
fcntl.lockf(file, fcntl.LOCK_EX)
print(name, "locked", flush=True)
while not os.path.exists("/run/go-on"):
    time.sleep(0.2)  # keeps the lock until the test makes that file, and leaves the processor free
os.write(file, b"x")
print(name, "wrote", flush=True)
"""


@pytest.fixture(scope="module")
def pair(finished):
    finished.changes = {"[samba]": EXPORT}
    finished.up("--apply-config", timeout=900)
    finished.lab.run("client", "cat >/run/lock.py", stdin=LOCK, check=True)
    for name, version in (("holder", "4.2"), ("waiter", "4.1")):  # with two versions they are two clients
        mount = f"mount --mkdir -t nfs -o vers={version},nosharecache {ADDRESS}:{EXPORTED} /mnt/{name}"
        finished.lab.run("client", mount, timeout=200, check=True)
    return finished


def move(pair, node):
    assert pair.run("move", "--from", node, timeout=300).code == 0


def shut_down(pair, node):
    reboot(pair, node, "systemctl reboot")


@pytest.mark.parametrize("event", [move, shut_down])
def test_the_old_server_stops_and_the_lock_stays_with_its_holder(pair, event):
    def said():
        return pair.sh("client", "cat /run/said").splitlines()

    assert pair.run("move", "--back", timeout=300).code == 0
    pair.until(lambda: all("10.99.0.5" in one for one in pair.both("ip -o addr").values()), "both have an address")
    node = N1 if f"{ADDRESS}/" in pair.sh(N1, "ip -o addr") else N2
    pair.sh("client", "rm -f /run/said /run/go-on; python3 /run/lock.py holder >>/run/said 2>&1 </dev/null &")
    pair.until(lambda: said() == ["holder locked"], "the first client has the lock", 150)
    pair.sh("client", "python3 /run/lock.py waiter >>/run/said 2>&1 </dev/null &")
    pair.until(lambda: "WAITING" in pair.sh(node, "dlm_tool plocks share0"), "a thread of the server waits")
    began = time.monotonic()
    event(pair, node)
    print(f"{event.__name__} took {time.monotonic() - began:.0f} s")
    pair.until(lambda: not pair.sh(node, "pgrep -x nfsd; pgrep -fx 'nfsdcld -F'"), "the old server has stopped", 20)
    pair.sh("client", "touch /run/go-on")
    pair.until(lambda: len(said()) >= 4, "both clients have ended", 150)
    assert said() == ["holder locked", "holder wrote", "waiter locked", "waiter wrote"]


def serve_from_first_node(pair):
    pair.up(timeout=900)
    assert pair.run("move", "--from", N2, timeout=300).code == 0
    pair.until(lambda: pair.sh(N1, "pgrep -x nfsd"), "the server runs")


def hold_and_wait_with_nfs3(pair, folder, servers):
    """With two addresses of the server, lockd sees two clients."""

    def waiters():
        return pair.sh(N1, "dlm_tool plocks share0").count("WAITING")

    before = waiters()
    pair.sh("client", "rm -f /run/go-on")
    pair.sh(N1, f"mkdir -m 777 {EXPORTED}/{folder}")
    for role, server in zip(("holds", "waits"), servers, strict=True):
        mount = f"mount --mkdir -t nfs -o vers=3 {server}:{EXPORTED}/{folder} /mnt/{role}-{folder}"
        pair.lab.run("client", mount, timeout=200, check=True)
        pair.sh("client", f"python3 /run/lock.py {role}-{folder} >>/run/said-{folder} 2>&1 </dev/null &")
        pair.until(lambda: "locked" in pair.sh("client", f"cat /run/said-{folder}"), "the file is locked", 150)
    pair.until(lambda: waiters() > before, "the second client waits")


def test_a_lock_that_is_granted_while_lockd_stops_does_not_keep_the_mount(pair):
    """That happens if lockd drops the waiting client first, so both orders are tried."""
    for folder, servers in (("a", (ADDRESS, "10.99.0.11")), ("b", ("10.99.0.11", ADDRESS))):
        serve_from_first_node(pair)
        hold_and_wait_with_nfs3(pair, folder, servers)
        pair.lab.power_off("client")
        assert pair.run("move", "--back", timeout=300).code == 0
        said = pair.run("down", "--node", N1, timeout=300)
        assert said.code == 0, said
        pair.lab.power_on("client")
        pair.lab.run("client", "cat >/run/lock.py", stdin=LOCK, check=True)
    assert "dangling lock" in pair.sh(N1, "dmesg")
