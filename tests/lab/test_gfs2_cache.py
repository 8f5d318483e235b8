"""A take-over on GFS2 stays short after both nodes have used many files. With `-s`, the test prints its times."""

import re

import pytest

from fixtures.lab import LabSpec
from orchestrator.subjects.gfs2.cache_limit import UNIT
from orchestrator.subjects.snapshots.freeze import SCRIPT as FREEZE_SCRIPT
from tests.lab.cluster import N1, N2, Cluster, booted
from tests.lab.kinds import PLAIN_SAMBA, on_pair
from tests.lab.working_day_support import Server, cost_of

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]

FILES, DEFAULT_LIMIT = 16000, 5000
MAKE_FILES = f"""
from pathlib import Path
for number in range({FILES}):
    folder = Path("/srv/share0", str(number // 1000))
    folder.mkdir(exist_ok=True)
    (folder / str(number)).write_text("x")
"""
READ_FILES = "find /srv/share0 -type f -name '[0-9]*' -exec cat {} + | wc -c"
FREEZE = f"mkdir -p /run/notes; notes=/run/notes\n{FREEZE_SCRIPT}\n"
MOVE_IN = """
import os
for number in range(1500):
    with open(path := f"/srv/share0/{number}", "w") as file:
        file.write("x" * 5000)
    os.setxattr(path, "user.stream", b"x")
"""
FILL = (
    "dd if=/dev/zero of=/srv/share0/large bs=1M count=$(($(df -m --output=avail /srv/share0 | tail -1) * 8 / 10)) 2>&1"
)
NO_LIMIT = "cached_files = 0\n"


def reads_of_the_disk(pair, work):
    return cost_of(pair, Server((), nodes=(N1,)), work).reads


def count(pair, node, slab):
    return int(pair.sh(node, f"cat /sys/kernel/slab/{slab}/objects").split()[0])


def forecast_seconds(pair):
    return {one["fault"]: one["seconds"] for one in pair.run("status", "--json").json()["what_if_each"]}[f"{N2} dies"]


def read_on_both(pair):
    for node in (N1, N2):
        assert int(pair.lab.run(node, READ_FILES, timeout=600, check=True).stdout) == FILES


def locks_after_power_cut(pair):
    """Those of the lost node, for each of which DLM searches all others."""
    pair.sh(N1, "dmesg -C")
    pair.lab.power_off(N2)
    pair.until(lambda: "Done" in pair.sh(N1, "sleep 2; dmesg | grep gfs2:"), "GFS2 has recovered", 600)
    log = pair.sh(N1, "dmesg | grep 'dlm: share0:'")
    print(*re.findall(r"dlm_recover_purge.*|dlm_recover_rsbs.*|done: \d+ ms", log), sep=", ")
    return int(re.search(r"dlm_recover_purge (\d+)", log)[1])


def test_the_limit_leaves_few_locks_to_recover(tmp_path):
    with booted(tmp_path / "lab", LabSpec(memory=1000, disk=768, flavour="full")) as lab:
        limited = lab.config_path.read_text().replace("journal = 8", "journal = 128")
        unlimited = limited.replace("journal = 128", f"{NO_LIMIT}journal = 128")
        lab.config_path.write_text(limited)
        pair = Cluster(lab, tmp_path)
        pair.up(timeout=900)
        lab.run(N1, "python3", stdin=MAKE_FILES, timeout=600, check=True)
        usual = forecast_seconds(pair)
        lab.run(N1, "sync; echo 3 >/proc/sys/vm/drop_caches", check=True)
        first, second = (reads_of_the_disk(pair, lambda: pair.sh(N1, READ_FILES)) for _ in range(2))
        print(f"reads: {first}, then {second}")
        assert second <= first / 10

        lab.run(N1, "sh >/dev/null 2>&1", stdin=f"{FREEZE}freeze 600 /srv/share0", check=True)
        assert lab.run(N2, "flock --shared --nonblock /srv/share0 true").returncode == 1
        lab.run(N2, READ_FILES, timeout=600, check=True)
        assert count(pair, N2, "gfs2_inode") >= FILES, "nothing is dropped during a freeze"
        assert pair.sh(N1, f"{FREEZE}thaw").startswith("held")
        pair.until(lambda: count(pair, N2, "gfs2_inode") < DEFAULT_LIMIT, "the second reader has a small cache")
        read_on_both(pair)
        pair.until(lambda: forecast_seconds(pair) <= usual + 3, "a short take-over is forecast")
        print(pair.both(f"journalctl -q -u {UNIT}"), count(pair, N1, "gfs2_inode"))
        assert locks_after_power_cut(pair) <= 2.2 * DEFAULT_LIMIT

        lab.power_on(N2)
        lab.run(N2, f"systemctl is-active {UNIT}", check=True)
        lab.config_path.write_text(unlimited)
        pair.up(timeout=900)
        read_on_both(pair)
        pair.until(lambda: forecast_seconds(pair) > usual + 20, "a long take-over is forecast")
        print(f"forecast: {forecast_seconds(pair)} s in place of {usual} s")
        assert locks_after_power_cut(pair) >= 2 * FILES


@on_pair(PLAIN_SAMBA)
def test_the_free_room_can_be_written_after_closed_files_got_attributes(own_copy):
    pair, lab = own_copy, own_copy.lab
    pair.up(timeout=900)
    lab.run(N1, f"systemctl stop {UNIT}; python3", stdin=MOVE_IN, timeout=600, check=True)
    assert "No space left" in pair.sh(N1, f"{FILL}; rm /srv/share0/large"), "this kernel reserves nothing"
    lab.run(N1, f"systemctl start {UNIT}", check=True)
    pair.until(lambda: "reserved" in pair.sh(N1, f"journalctl -q -u {UNIT}"), "the caches are emptied")
    lab.run(N1, FILL, timeout=300, check=True)
