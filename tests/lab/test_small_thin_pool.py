"""Thin volumes that are larger than their pools, without versions."""

from __future__ import annotations

import re

import pytest

from fixtures.lab import LabSpec
from tests.lab.cluster import DISK, N1, N2, Cluster, booted

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]
THIN = f"""set -e; modprobe dm-thin-pool; echo 'global {{ thin_check_executable = "" }}' >/etc/lvm/lvmlocal.conf
vgcreate vg {DISK}; lvcreate -L 60M -T vg/pool -V 200M -n r0"""
NO_ROOM = "no room for a full copy"


def test_plan_and_check_name_the_pool_and_their_advice_keeps_the_first_copy_thin(tmp_path):
    with booted(tmp_path / "lab", LabSpec(disk=160)) as lab:
        pair = Cluster(lab, tmp_path, {f'"{DISK}"': '"/dev/vg/r0"'})
        for node in (N1, N2):
            lab.run(node, THIN, check=True)
        pair.resource("primaries = 1")
        for command in ("plan", "check"):
            print(said := " ".join(pair.run(command).out.split()))
            assert f"vg/pool on {N2} has {NO_ROOM}" in said
        pair.resource("primaries = 1", re.search(r'write (csums_alg = "\w+")', said)[1])
        assert NO_ROOM not in pair.run("plan").out
        pair.up("--apply-config")
        assert "UpToDate/UpToDate" in pair.proc(N1)
        assert float(pair.sh(N2, "lvs --noheadings -o data_percent vg/pool 2>/dev/null")) < 10
