"""The lock manager loses the other node: no request is lost meanwhile, and its journal is replayed."""

import pytest

from fixtures.lab import LabSpec
from orchestrator.layers.profiles import MODERN_PROFILE
from orchestrator.node import look
from orchestrator.text.output_sections import OutputSections
from tests.lab.cluster import N1, N2, Cluster, booted

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]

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


@pytest.mark.parametrize(("survivor", "lost", "fence_is_late"), [(N1, N2, False), (N2, N1, True)])
def test_no_request_is_lost_and_the_journal_is_replayed(pair, survivor, lost, fence_is_late):
    """DLM takes a node for failed only if its connection is gone (dlm_lsop_recover_slot in fs/dlm/member.c)."""
    lab, file = pair.lab, f"/srv/share0/of-{lost}"
    pair.both("sync; echo 3 >/proc/sys/vm/drop_caches")
    start = "cat >/run/ask.py && systemd-run -p TasksMax=infinity python3 /run/ask.py"  # all of its threads may wait
    lab.run(survivor, start, stdin=ASK_FOR_LOCKS, check=True)
    pair.until(lambda: "asking" in pair.sh(survivor, "ls /run"), "the program is ready")
    if fence_is_late:
        lab.run(survivor, f"systemd-run -u late flock /run/orchestrate/fence.{lost}.lock sleep infinity", check=True)
    pair.sh(survivor, "dmesg -C")
    lab.run(lost, f"echo kept >{file} && sync {file}", check=True)
    lab.power_off(lost)
    pair.until(lambda: "closing connection" in pair.sh(survivor, "sleep 2; dmesg"), "DLM has closed the connection")
    if fence_is_late:
        lab.run(survivor, "systemctl stop late", check=True)
    pair.until(lambda: pair.sh(survivor, "dmesg | grep 'gfs2:.*recover generation.*done'"), "GFS2 has recovered")
    logged = pair.sh(survivor, "dmesg")
    print(logged)
    assert not pair.sh(survivor, "dmesg | grep -e 'WARNING:' -e lm_lock")
    assert logged.index("the locks are stopped") < logged.index("closing connection") < logged.index("Journal replayed")
    pair.until(lambda: "asking" not in pair.sh(survivor, "sleep 2; ls /run"), "each request has its answer")
    assert pair.sh(survivor, f"cat {file}") == "kept\n"
    lab.power_on(lost)
    pair.up(timeout=900)


def test_an_old_record_of_a_fence_does_not_count_while_the_lock_manager_is_paused(pair):
    daemon = "$(cat /run/dlm_controld/dlm_controld.pid)"
    script = "\n".join((look.SCRIPT, *MODERN_PROFILE.look_scripts, "look_cluster"))
    pair.lab.run(N1, f"echo 1 >/run/orchestrate/off.{N2} && kill -STOP {daemon}", check=True)
    said = OutputSections.parse(pair.lab.run(N1, f"sh; kill -CONT {daemon}", stdin=script, check=True).stdout)
    assert (said.get("dlm").strip(), said.get("off")) == ("code 124", "")
    pair.up(timeout=900)


def symptoms(pair):
    return {one["code"]: one for one in pair.run("status", "--json").json().get("symptoms", ())}


def test_status_finds_a_lost_request_and_its_advice_helps(pair):
    lab, lose = pair.lab, f"rmdir {CONNECTIONS}/2"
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
