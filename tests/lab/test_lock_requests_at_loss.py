"""Programs ask for new locks all the time, also in the moment in which the lock manager loses the other node."""

import pytest

from fixtures.lab import LabSpec
from tests.lab.cluster import N1, N2, Cluster, booted

pytestmark = [pytest.mark.full, pytest.mark.long, pytest.mark.timeout(1800)]

FILES = 2000
MAKE_FILES = f"""
from pathlib import Path
for number in range({FILES}):
    Path("/srv/share0/asked", str(number)).touch()
"""
ASK_FOR_LOCKS = """
import os, threading, time
os.chdir("/srv/share0/asked")
threading.stack_size(64 * 1024)
threads = [threading.Thread(target=os.stat, args=(name,)) for name in os.listdir()]
open("/run/asking", "w").close()
while "cs:Connected" in open("/proc/drbd").read():
    time.sleep(0.1)  # /proc/drbd can only be polled
for thread in threads:
    thread.start()
    time.sleep(0.003)  # so the requests last until after corosync has lost the node
for thread in threads:
    thread.join()
os.unlink("/run/asking")
"""
CONNECTIONS = "/sys/kernel/config/dlm/cluster/comms"


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    folder = tmp_path_factory.mktemp("locks")
    with booted(folder / "lab", LabSpec(memory=1000, flavour="full")) as lab:
        pair = Cluster(lab, folder)
        pair.up(timeout=900)
        lab.run(N1, "mkdir /srv/share0/asked && python3", stdin=MAKE_FILES, timeout=600, check=True)
        yield pair


def test_a_handler_that_ends_without_a_fence_leaves_the_connection_as_it_was(pair):
    pair.lab.run(N2, "systemd-run -p KillMode=process -E DRBD_RESOURCE=r0 orchestrate-fence --drbd", check=True)
    pair.until(lambda: CONNECTIONS in pair.sh(N2, "cat /proc/mounts"), "the connection is kept")
    pair.until(lambda: CONNECTIONS not in pair.sh(N2, "sleep 1; cat /proc/mounts"), "it is released")
    assert pair.sh(N2, f"ls {CONNECTIONS}").split() == ["1", "2"]
    pair.assert_dual_primary()


@pytest.mark.parametrize(("survivor", "lost"), [(N1, N2), (N2, N1)])
def test_no_request_is_lost_and_the_node_can_return(pair, survivor, lost):
    lab = pair.lab
    pair.both("sync; echo 3 >/proc/sys/vm/drop_caches")
    lab.run(survivor, "cat >/run/ask.py && systemd-run python3 /run/ask.py", stdin=ASK_FOR_LOCKS, check=True)
    pair.until(lambda: "asking" in pair.sh(survivor, "ls /run"), "the program is ready")
    pair.sh(survivor, "dmesg -C")
    lab.power_off(lost)
    pair.until(lambda: "closing connection" in pair.sh(survivor, "sleep 2; dmesg"), "DLM has closed the connection")
    assert not pair.sh(survivor, "dmesg | grep -e 'WARNING:' -e lm_lock")
    assert "rmdir failed: 16" in pair.sh(survivor, "journalctl -u dlm -n 20")
    pair.until(lambda: "asking" not in pair.sh(survivor, "sleep 2; ls /run"), "each request has its answer")
    assert CONNECTIONS not in pair.sh(survivor, "cat /proc/mounts")
    lab.power_on(lost)
    pair.up(timeout=900)
    assert int(pair.sh(lost, "find /srv/share0/asked -empty | wc -l")) == FILES


def symptoms(pair):
    return {one["code"]: one for one in pair.run("status", "--json").json().get("symptoms", ())}


def test_status_finds_a_lost_request_and_its_advice_helps(pair):
    lab, lose = pair.lab, f"umount {CONNECTIONS}/2; rmdir {CONNECTIONS}/2"
    assert pair.run("down").code == 0  # a request whose master is still known would crash the kernel
    pair.up(timeout=900)
    pair.sh(N1, "dmesg -C; echo /srv/share0/asked/*")
    lab.power_off(N2)
    pair.sh(N1, f"{lose}; for file in /srv/share0/asked/1?; do setsid -f stat $file </dev/null >/dev/null 2>&1; done")
    pair.until(lambda: "Done" in pair.sh(N1, "sleep 2; dmesg | grep gfs2:"), "GFS2 has recovered")
    lab.power_on(N2)
    pair.up(timeout=900)
    assert not symptoms(pair), "the first look cannot know how long a task has waited"
    pair.until(lambda: "locks-wait" in symptoms(pair), "status names the hang", 120)
    said = pair.run("status").out
    print(said)
    assert f"orchestrate fence {N1}" in said
    assert pair.run("fence", N1, "--yes").code == 0
    assert int(pair.sh(N2, "find /srv/share0/asked -empty | wc -l")) == FILES
    assert not symptoms(pair)
