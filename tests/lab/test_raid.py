"""A real RAID 1 below the standby's data loses a disk."""

from __future__ import annotations

import re

import pytest
from attrs import define

from fixtures.lab import LabSpec, notes
from tests.lab.cluster import N1, N2, booted
from tests.lab.on_nodes_support import OwnPair

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
SPEC = LabSpec(nodes=2, disk=64, disks=2, memory=400, flavour="full", packages=("mdadm",))
MAKE_MIRROR = """
modprobe raid1 && mdadm --create /dev/md0 --run --assume-clean --level=1 --raid-devices=2 /dev/ubdb /dev/ubdc &&
    udevadm settle && echo made
"""


@define
class MirroredPair(OwnPair):
    def config(self):
        path = super().config()
        without_second_disk = re.sub(r"(?ms)^\[resource\.r1\].*?(?=^\[(?!resource\.r1)|\Z)", "", path.read_text())
        path.write_text(without_second_disk.replace("/dev/ubdb", "/dev/md0"))
        return path

    def raid_alerts(self, status):
        return [one for one in self.alerts() if (one["name"], one["status"]) == ("raid-degraded", status)]


def test_the_alert_names_the_disk_that_the_standby_has_lost(tmp_path):
    with booted(tmp_path / "lab", SPEC) as lab:
        pair = MirroredPair(lab, tmp_path, on_nodes=True)
        assert all("made" in said for said in pair.both(MAKE_MIRROR).values())
        notes.install(lab)
        pair.up(timeout=600)
        pair.settle()
        standby = N2 if pair.serving() == N1 else N1

        pair.sh(standby, "mdadm /dev/md0 --fail /dev/ubdc")
        pair.until(lambda: pair.raid_alerts("raised"), "the alert is sent", 150)
        assert pair.raid_alerts("raised")[0]["what"].startswith(f"the data array md0 of {standby} has lost ubdc")
        assert pair.whole(), "DRBD notices nothing"
        assert "has lost ubdc" in " ".join(pair.run("status").out.split())

        pair.sh(standby, "mdadm /dev/md0 --remove /dev/ubdc && mdadm /dev/md0 --add /dev/ubdc")
        pair.until(lambda: pair.raid_alerts("cleared"), "the alarm clears", 240)
