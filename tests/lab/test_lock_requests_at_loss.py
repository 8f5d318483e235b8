"""The lock manager loses the other node: its journal is replayed, and a request that is lost meanwhile is found."""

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
CONNECTIONS = "/sys/kernel/config/dlm/cluster/comms"


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    folder = tmp_path_factory.mktemp("locks")
    with booted(folder / "lab", LabSpec(memory=1000, flavour="full")) as lab:
        pair = Cluster(lab, folder)
        pair.up(timeout=900)
        lab.run(N1, "mkdir /srv/share0/asked && python3", stdin=MAKE_FILES, timeout=600, check=True)
        yield pair


@pytest.mark.parametrize(("survivor", "lost"), [(N1, N2), (N2, N1)])
def test_the_journal_of_the_lost_node_is_replayed(pair, survivor, lost):
    """DLM takes a node for failed only if its connection is gone (dlm_lsop_recover_slot in fs/dlm/member.c)."""
    lab, file = pair.lab, f"/srv/share0/of-{lost}"
    pair.sh(survivor, "dmesg -C")
    lab.run(lost, f"echo kept >{file} && sync {file}", check=True)
    lab.power_off(lost)
    pair.until(lambda: pair.sh(survivor, "dmesg | grep 'gfs2:.*recover generation.*done'"), "GFS2 has recovered")
    assert "rmdir failed" not in pair.sh(survivor, "journalctl -b -u dlm")
    assert "Journal replayed" in pair.sh(survivor, "dmesg")
    assert pair.sh(survivor, f"cat {file}") == "kept\n"
    lab.power_on(lost)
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
