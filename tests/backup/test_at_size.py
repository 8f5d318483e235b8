"""A rebuild of many files and a large one, with the real restic. `-s` prints the figures of the manual."""

from __future__ import annotations

import shutil
import time

import pytest

from tests.backup.office_support import BACKUP, REPOSITORY, started_office
from tests.users.pair_support import CLUSTER

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]
CAP_MIB = 512 + 41
"""As docs/emergencies/fire.md states it, for these files."""
FILL = """
import os, random
chooser = random.Random(1)
for folder in range(200):
    os.makedirs(path := f"/mnt/all/{folder // 20}/{folder}")
    for number in range(500):
        with open(f"{path}/{number}.txt", "wb") as file:
            file.write(chooser.randbytes(200))
os.link("/mnt/all/0/0/0.txt", "/mnt/all/9/199/link")
with open("/mnt/all/large", "wb") as file:
    for piece in range(5 << 10):  # each chunk differs, and compresses well
        file.write(chooser.randbytes(4096) * 256)
"""
SUM = """cd /mnt && find all -type f -printf '%p %s %n %U %m %T@\\n' | sort | cksum
find all -type f -print0 | sort -z | xargs -0 cksum | cksum; find all -type f | wc -l"""
MEASURED_RESTIC = """#!/usr/bin/python3 -IS
import os, sys
_, status, usage = os.wait4(os.spawnv(os.P_NOWAIT, "/usr/bin/restic", ["restic", *sys.argv[1:]]), 0)
with open("/run/peaks", "a") as file:
    print(usage.ru_maxrss // 1024, "restore" in sys.argv, file=file)
sys.exit(os.waitstatus_to_exitcode(status))
"""


def test_a_large_file_and_100000_small_ones_come_back_under_the_cap_on_memory(tmp_path):
    assert shutil.disk_usage(tmp_path).free > 8 << 30
    try:
        with started_office(tmp_path) as office:
            office.path.write_text(CLUSTER + BACKUP.replace(REPOSITORY, "/media/backups") + "trial_days = 0\n")
            office.server = node = office.first
            for one in office.nodes:
                one.run("mkdir -p /mnt/.ctdb /media/backups && mount --bind /mnt/.ctdb /media/backups", check=True)
            node.run("mount --bind /mnt /srv/files && python3 -", stdin=FILL, timeout=900, check=True)
            before = node.run(SUM, timeout=900, check=True).stdout
            assert office.type("backups now")["last_backup"]["files"] == 100_002
            (backup,) = office.type("backups list")["backups"]
            node.run("rm -r /mnt/all /mnt/.orchestrate", timeout=900, check=True)
            node.write("/usr/local/bin/restic", MEASURED_RESTIC, 0o755)
            office.path.write_text(f'{office.path.read_text()}restore = "{backup["time"]}"\n')
            began = time.monotonic()
            assert office.restore()
            runs = [line.split() for line in node.read("/run/peaks").splitlines()]
            restores = [int(mib) for mib, restores in runs if restores == "True"]
            print(f"restored in {time.monotonic() - began:.0f} s; MiB of each restore: {restores}; all runs: {runs}")
            assert node.run(SUM, timeout=900, check=True).stdout == before
            assert len(restores) > 3
            assert max(int(mib) for mib, _ in runs) <= CAP_MIB
    finally:
        shutil.rmtree(tmp_path / "shared", ignore_errors=True)
