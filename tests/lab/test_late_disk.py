"""A node answers over SSH while LVM still activates the volume below DRBD."""

from __future__ import annotations

import re

import pytest

from fixtures.lab import LabSpec
from states.model.disk_activation import DISK_ACTIVATED
from tests.lab.cluster import DISK, N1, N2, Cluster, booted

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]
GO = "/run/activate"
HOLD_ACTIVATION = f"""set -e; mkdir /etc/systemd/system/lvm-activate-.service.d
cat >/etc/systemd/system/lvm-activate-.service.d/hold.conf <<END
[Service]
ExecStartPre=/bin/sh -c 'until [ -e {GO} ]; do sleep 1; done'
TimeoutStartSec=infinity
END
sync"""


def test_status_advises_to_wait_and_up_waits(tmp_path):
    with booted(tmp_path / "lab", LabSpec(disk=160)) as lab:
        pair = Cluster(lab, tmp_path, {f'"{DISK}"': '"/dev/vg/r0"'})
        for node in (N1, N2):
            lab.run(node, f"vgcreate vg {DISK} && lvcreate -L 100M -n r0 vg", check=True)
        pair.resource("primaries = 1")
        pair.up()
        lab.run(N2, HOLD_ACTIVATION, check=True)
        lab.power_off(N2)
        lab.power_on(N2)
        pair.until(lambda: "activating" in pair.sh(N2, "systemctl is-active lvm-activate-vg"), "LVM has begun")

        advice = pair.run("status", "--json").json()["advice"]
        assert (advice["task"]["kind"], advice["argv"][-1]) == ("wait", "up"), advice
        assert "lvm-activate-vg" in pair.sh(N2, re.search("`(journalctl .*)`", advice["text"])[1])
        with pair.start("up") as up:
            pair.until(lambda: any(one.get("event") == DISK_ACTIVATED for one in pair.records()), "`up` waits", 120)
            lab.run(N2, f"touch {GO}", check=True)
            said = up.communicate(timeout=300)
        assert up.returncode == 0, said
        assert "UpToDate/UpToDate" in pair.proc(N1)
