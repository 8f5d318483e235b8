"""Which kernels lose memory on GFS2. None of our code runs on the node, and neither DRBD nor a lock manager."""

import re
from pathlib import Path

import pytest

from fixtures.lab import LabSpec
from fixtures.lab.unstable_kernel import provide_without_gfs2_leak
from states.health.next_kernel import LEAKING_LINUX
from tests.lab.cluster import N1, booted

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

HAZARDS = Path(__file__).parents[2] / "docs/reference/hazards.md"
FILES, ROUNDS = 2000, 5
MOUNT = "mkfs.gfs2 -O -p lock_nolock -J 8 /dev/ubdb && mount /dev/ubdb /mnt"
MEASURE = f"""
import os
from pathlib import Path

def pages_outside_the_cache():
    os.sync()
    for _ in range(3):
        Path("/proc/sys/vm/drop_caches").write_text("3")
    pages = {{name: int(count) for name, count in map(str.split, Path("/proc/vmstat").read_text().splitlines())}}
    return pages["nr_active_file"] + pages["nr_inactive_file"] - pages["nr_file_pages"] + pages["nr_shmem"]

files = [Path("/mnt", str(number)) for number in range({FILES})]
for file in files:
    file.touch()
before = pages_outside_the_cache()
for _ in range({ROUNDS}):
    for file in files:
        file.stat()
    after = pages_outside_the_cache()
print((after - before) / {FILES * ROUNDS})
"""


def test_only_the_kernel_that_check_names_loses_a_page_for_each_file_that_is_read(tmp_path):
    with booted(tmp_path / "lab", LabSpec(disk=128, flavour="full")) as lab:
        lab.run(N1, MOUNT, check=True)
        version = tuple(map(int, lab.run(N1, "uname -r", check=True).stdout.split(".")[:2]))
        pages_per_file = float(lab.run(N1, "python3", stdin=MEASURE, timeout=600, check=True).stdout)
        assert pages_per_file == pytest.approx(1 if version in LEAKING_LINUX else 0, abs=0.1)

        typed = re.search(r"find /srv/files .*buffer_head.*", HAZARDS.read_text())[0].replace("/srv/files", "/mnt")
        _, second, third = (int(lab.run(N1, typed, check=True).stdout.split()[1]) for _ in range(3))
        assert (third - second) / FILES == pytest.approx(pages_per_file, abs=0.4)


def test_the_kernel_of_the_long_runs_loses_nothing(tmp_path):
    with booted(tmp_path / "lab", LabSpec(disk=128, flavour="full", kernel=str(provide_without_gfs2_leak()))) as lab:
        lab.run(N1, MOUNT, check=True)
        pages_per_file = float(lab.run(N1, "python3", stdin=MEASURE, timeout=600, check=True).stdout)
        assert pages_per_file == pytest.approx(0, abs=0.1)
