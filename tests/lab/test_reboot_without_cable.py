"""The node that serves reboots while the replication cable is out, and serves again by itself."""

from __future__ import annotations

import pytest

from tests.lab import working_day_support as day
from tests.lab.cluster import N1, N2
from tests.lab.kinds import where_one_serves
from tests.lab.office import until
from tests.lab.task_pages import type_here

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
STATE = "cat /proc/drbd"


@where_one_serves
def test_it_serves_beside_its_outdated_peer(own_copy):
    pair, lab, server = own_copy, own_copy.lab, own_copy.anna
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
