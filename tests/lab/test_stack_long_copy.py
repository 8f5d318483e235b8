"""GFS2 is served during its first copy, on real kernels."""

from __future__ import annotations

import pytest

from tests.lab.cluster import N1, N2, booted
from tests.lab.long_copy_support import with_rate
from tests.lab.stack_cluster import SPEC, StackCluster

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]


class CopyingCluster(StackCluster):
    rate = "250K"

    def config(self):
        return with_rate(super().config(), self.rate)


def test_the_source_is_not_fenced_and_serves_again_after_a_power_cut(tmp_path):
    with booted(tmp_path / "lab", SPEC) as lab:
        nodes = CopyingCluster(lab, tmp_path)
        assert "Clients can begin" in nodes.up("--no-wait").err
        written = nodes.put(N1, "letter", 1)
        nodes.sh(N1, "sync")
        lab.power_off(N1)
        nodes.until(lambda: "fence 1 " in nodes.sh(N2, "dlm_tool status"), "the lock manager misses it", 90)
        nodes.power_on()
        print(nodes.up("--no-wait").err)
        assert "cs:SyncSource" in nodes.proc(N1)
        assert nodes.get(N1, "letter") == written
        assert "orchestrate-fence" not in nodes.sh(N2, "dmesg")
        nodes.rate = "100M"
        nodes.up("--apply-config")
        assert nodes.get(N2, "letter") == written
