"""A pair with a tie-breaker that looks after itself, on a real DRBD 9. It has no fence agent, and no supervisor runs on
this machine. The longest pause of each event is printed: `pytest -s`."""

from __future__ import annotations

from contextlib import contextmanager

import pytest
from attrs import evolve

from fixtures.lab import Lab, notes
from fixtures.lab.config import cluster_toml
from tests.lab.cluster import N1, N2, booted, drbd_9_spec
from tests.lab.on_nodes_support import later_version
from tests.lab.service_events import no_network, other
from tests.lab.service_pair import ServicePair
from tests.lab.three_nodes import ALL, N3, Three

pytestmark = [pytest.mark.long_run, pytest.mark.long, pytest.mark.timeout(1800)]


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    folder, spec = tmp_path_factory.mktemp("voted"), drbd_9_spec()
    with booted(folder / "lab", evolve(spec, flavour="full", memory=400)) as lab:
        lab.config_path.write_text(cluster_toml(lab.layout, spec))  # DRBD alone, whatever else the nodes have
        made = ServicePair(
            lab, folder, {"[resource.r0]": "[supervise]\non_nodes = true\nflap_window = 60\n\n[resource.r0]"}
        )
        made.resource("ping_timeout = 40")
        notes.install(lab)
        made.up(timeout=900)
        yield made
        assert made.run("down").code == 0
        assert len({Three(lab, folder).image(node) for node in (N1, N2)}) == 1


def mend(pair):
    """Only the hardware. All else is the supervisors' work."""
    pair.lab.heal()
    for node in ALL:
        pair.lab.power_on(node)

    def whole():
        return all(said.count("disk:UpToDate") == 2 for said in pair.both("drbdadm status").values())

    pair.until(whole, "both copies are good", 400)
    pair.until(pair.looks_after_itself, "the pair is at rest", 240)


@contextmanager
def losing_nothing(pair, event):
    """Yields the node that serves."""
    if not pair.looks_after_itself():
        mend(pair)
    first = pair.serving()
    with notes.writing(pair.lab, 400) as writer:
        yield first
    print(f"\n{event}: the client waited for {writer.longest:.1f} s at most")
    if event == "hang":
        pair.lab.resume(first)
    mend(pair)
    (node,) = pair.serves()
    assert writer.answered.keys() <= pair.written(node)
    assert "Split-Brain" not in "".join(pair.both("dmesg").values())


@pytest.mark.parametrize("event", [Lab.power_off, Lab.hang, no_network, Lab.reboot], ids=lambda one: one.__name__)
def test_the_other_node_takes_over(pair, event):
    with losing_nothing(pair, event.__name__) as first:
        event(pair.lab, first)
    assert pair.serves() == [other(first)]


@pytest.mark.parametrize("role", ["standby", "tie-breaker"])
def test_the_service_stays_while_another_node_reboots(pair, role):
    with losing_nothing(pair, f"reboot of the {role}") as first:
        pair.lab.reboot(other(first) if role == "standby" else N3)
    assert pair.serves() == [first]


def test_all_lose_their_power(pair):
    with losing_nothing(pair, "all off and on"):
        for node in ALL:
            pair.lab.power_off(node)
        for node in ALL:
            pair.lab.power_on(node, wait=False)


@pytest.mark.parametrize("back", ["older", "newer"])
def test_one_after_the_other_loses_its_power(pair, back):
    """A tie-breaker gives no quorum to a copy that starts alone."""
    with losing_nothing(pair, f"the {back} node is back first") as older:
        newer = other(older)
        pair.lab.power_off(older)
        pair.until(lambda: pair.serves_alone(newer), "the other node serves", 300)
        lines = len(pair.written(newer))
        pair.until(lambda: len(pair.written(newer)) > lines + 5, "it has newer data", 120)
        pair.lab.power_off(newer)
        first = older if back == "older" else newer
        pair.lab.power_on(first)
        pair.until(lambda: "alarm" in pair.sh(first, "journalctl -b -u orchestrate-node"), "it raises an alarm", 300)
        assert pair.serves() == []
        pair.lab.power_on(other(first))


def test_an_upgrade_and_a_killed_supervisor_stop_nothing(pair, tmp_path):
    with losing_nothing(pair, "upgrade") as first:
        started = pair.sh(first, "systemctl show -p MainPID notes")
        pair.program = later_version(tmp_path)
        pair.up(timeout=900)
        pair.both("systemctl kill -s KILL orchestrate-node")
    assert pair.sh(first, "systemctl show -p MainPID notes") == started
