"""The node that serves reboots while the replication cable is out, and serves again by itself."""

from __future__ import annotations

import pytest

from fixtures.lab import LabSpec
from tests.lab import working_day_support as day
from tests.lab.cluster import N1, N2, booted
from tests.lab.office import until
from tests.lab.task_pages import type_here

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
STATE = "cat /proc/drbd"


def test_it_serves_beside_its_outdated_peer(tmp_path, monkeypatch):
    with booted(tmp_path / "lab", LabSpec(flavour="full", memory=1000, disk=1200)) as lab:
        monkeypatch.setenv("HOME", str(tmp_path))
        monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
        pair, server = day.describe_pair(lab, tmp_path, day.ONE_SERVES), day.Server(day.ADDRESSES[day.ONE_SERVES])
        day.start_pair(pair)
        lab.cut(N2, "repl")
        until(lambda: "ds:Outdated/" in pair.sh(N2, STATE), "the standby gives way")
        day.smbclient(pair, server, [f"put {day.local_file(pair, 4)} meanwhile"])
        boots = lab.boots(N2)
        lab.reboot(N1)
        until(lambda: f"files runs on {N1}" in type_here(pair, "orchestrate status").out, "it serves again")
        assert "meanwhile" in day.smbclient(pair, server, ["ls"])
        assert ("ro:Primary/" in pair.sh(N1, STATE), lab.boots(N2)) == (True, boots)
        lab.heal()
        until(lambda: "ds:UpToDate/UpToDate" in pair.sh(N2, STATE), "the standby catches up")
