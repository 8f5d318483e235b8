"""A take-over on GFS2 stays short after both nodes have used many files. With `-s`, the test prints its times."""

import re

import pytest

from fixtures.lab import LabSpec
from orchestrator.abilities.gfs2_cache.install import UNIT
from tests.lab.cluster import N1, N2, Cluster, booted

pytestmark = [pytest.mark.full, pytest.mark.long, pytest.mark.timeout(1800)]

FILES, DEFAULT_LIMIT = 16000, 5000
MAKE_FILES = f"""
from pathlib import Path
for number in range({FILES}):
    folder = Path("/srv/share0", str(number // 1000))
    folder.mkdir(exist_ok=True)
    (folder / str(number)).write_text("x")
"""
READ_FILES = "find /srv/share0 -type f -name '[0-9]*' -exec cat {} + | wc -c"
NO_LIMIT = "cached_files = 0\n"


def cached_files(pair):
    return max(int(said.split()[0]) for said in pair.both("cat /sys/kernel/slab/gfs2_inode/objects").values())


def read_on_both(pair):
    for node in (N1, N2):
        assert int(pair.lab.run(node, READ_FILES, timeout=600, check=True).stdout) == FILES


def locks_after_power_cut(pair):
    """Those that DLM has to search."""
    pair.sh(N1, "dmesg -C")
    pair.lab.power_off(N2)
    pair.until(lambda: "Done" in pair.sh(N1, "sleep 2; dmesg | grep gfs2:"), "GFS2 has recovered", 600)
    log = pair.sh(N1, "dmesg | grep 'dlm: share0:'")
    print(*re.findall(r"dlm_recover_purge.*|dlm_recover_rsbs.*|done: \d+ ms", log), sep=", ")
    return int(re.search(r"dlm_recover_rsbs (\d+)", log)[1])


def test_the_limit_leaves_few_locks_to_recover(tmp_path):
    with booted(tmp_path / "lab", LabSpec(memory=1000, disk=768, flavour="full")) as lab:
        limited = lab.config_path.read_text().replace("journal = 8", "journal = 128")
        unlimited = limited.replace("journal = 128", f"{NO_LIMIT}journal = 128")
        lab.config_path.write_text(limited)
        pair = Cluster(lab, tmp_path)
        pair.up(timeout=900)
        lab.run(N1, "python3", stdin=MAKE_FILES, timeout=600, check=True)
        lab.run(N2, "fsfreeze -f /srv/share0", check=True)
        lab.run(N1, READ_FILES, timeout=600, check=True)
        assert cached_files(pair) > 2 * DEFAULT_LIMIT, "nothing is dropped during a freeze"
        lab.run(N2, "fsfreeze -u /srv/share0", check=True)
        read_on_both(pair)
        pair.until(lambda: cached_files(pair) <= DEFAULT_LIMIT, "the caches are small")
        assert locks_after_power_cut(pair) <= 4 * DEFAULT_LIMIT

        lab.power_on(N2)
        lab.run(N2, f"systemctl is-active {UNIT}", check=True)
        lab.config_path.write_text(unlimited)
        pair.up(timeout=900)
        read_on_both(pair)
        assert locks_after_power_cut(pair) >= 2 * FILES
