"""A pair with supervisors on its nodes lives through its first copy, on real kernels. The tests of one pair build on
each other. `pytest -s` prints the pauses."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import pytest
from attrs import define

from fixtures.lab import LabSpec, notes
from tests.lab.cluster import N1, N2, booted
from tests.lab.long_copy_support import with_rate
from tests.lab.on_nodes_support import MARK, OwnPair
from tests.lab.witness_support import WitnessedPair

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]


@define
class CopyingPair(WitnessedPair):
    rate: str = "250K"

    def config(self):
        path = WitnessedPair.config(self) if self.witnessed else OwnPair.config(self)
        return with_rate(path, self.rate)

    def until_copying(self):
        self.until(lambda: "cs:SyncSource ro:Primary" in self.sh(N1, "cat /proc/drbd; :"), "it serves and copies", 240)


@pytest.fixture(scope="module", params=["agents", "witness"])
def pair(request, tmp_path_factory):
    folder, witnessed = tmp_path_factory.mktemp("copy"), request.param == "witness"
    with booted(folder / "lab", LabSpec(nodes=2, disk=400, memory=400, witness=witnessed, flavour="full")) as lab:
        made = CopyingPair(lab, folder, on_nodes=True, witnessed=witnessed)
        notes.install(lab)
        assert made.up("--no-wait", "--json", timeout=600).json()["copying"] == ["r0"]
        yield made


def test_it_is_served_and_watched_and_status_tells_the_time_left(pair):
    units = pair.both("systemctl is-active orchestrate-node orchestrate-hand-over")
    assert "".join(units.values()).split() == ["active"] * 4
    said = pair.run("status", "--json").json()
    print(said["resources"]["r0"]["diagnosis"]["summary"])
    assert said["served"]["nodes"] == [N1]
    assert said["resources"]["r0"]["resync"]["seconds_left"] > 0
    assert "no second copy" in said["what_if"]["summary"]


@pytest.mark.parametrize(("node", "staying"), [(N1, N2), (N2, N1)])
def test_a_reboot_fences_no_node(pair, node, staying):
    with pair.losing_nothing(f"reboot of {node}"):
        pair.lab.reboot(node)
        pair.until_copying()
    assert "asks to fence" not in pair.sh(staying, "dmesg")


def test_after_a_blackout_the_good_copy_serves_without_the_other_node(pair):
    bitmap = pair.sh(N1, "drbdadm get-gi r0 2>/dev/null").split(":")[1]
    pair.until(lambda: bitmap[:-1] in pair.sh(N1, MARK), "it knows that it has the only good copy", 120)
    with pair.losing_nothing("blackout"):
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(pair.lab.power_off, (N1, N2)))
        pair.lab.power_on(N1)
    pair.lab.power_on(N2)
    pair.until_copying()


def test_a_higher_rate_counts_at_once_and_afterwards_the_other_node_would_take_over(pair):
    pair.rate = "100M"
    pair.up("--apply-config", timeout=300)
    assert pair.whole()
    pair.until(pair.looks_after_itself, "the pair is at rest", 240)
