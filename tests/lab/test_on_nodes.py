"""A pair that looks after itself, on real kernels. No supervisor runs on this machine, and a client writes all the
while. The longest pause of each event is printed: `pytest -s`."""

from __future__ import annotations

import json
import shutil
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest
from attrs import define

from fixtures.lab import LabSpec, notes
from tests.lab.cluster import N1, N2, booted
from tests.lab.service_events import other
from tests.lab.service_pair import ServicePair

pytestmark = [pytest.mark.full, pytest.mark.timeout(1200)]

ALERTS = "/var/lib/alerts"
MARK = "cat /var/lib/orchestrate/alone/r0 2>/dev/null; sync -f /var/lib"  # what it prints survives a power cut
PAGE = "python3 -c 'import urllib.request as r; print(r.urlopen(\"http://localhost:9943/metrics\").read().decode())'"
LEFT_BEHIND = (
    "ls -d /etc/orchestrate/node /usr/local/lib/orchestrate /usr/local/bin/orchestrate "
    "/etc/systemd/system/orchestrate-* 2>/dev/null; grep orchestrate-node /root/.ssh/authorized_keys; "
    "drbdsetup show | grep fencing"
)


@define
class OwnPair(ServicePair):
    on_nodes: bool = False

    def config(self):
        text = (
            notes.cluster_toml(self.lab).partition("[supervise]")[0].replace("ping_timeout = 50", "ping_timeout = 30")
        )
        if self.on_nodes:
            text += '[supervise]\non_nodes = true\nalerts = {command = ["./note-alert"]}\n'
        path = self.lab.config_path.with_name("test.toml")
        path.write_text(text)
        path.with_name("note-alert").write_text(f"#!/bin/sh\n{{ tr -d '\\n'; echo; }} >>{ALERTS}; sync {ALERTS}\n")
        return path

    def settle(self):
        self.until(self.looks_after_itself, "the pair is at rest", 240)

    def alerts(self):
        lines = "".join(self.both(f"cat {ALERTS} 2>/dev/null").values()).splitlines()
        messages = sorted((json.loads(line) for line in lines), key=lambda message: message["sent"])
        return [alert for message in messages for alert in message["alerts"]]

    @contextmanager
    def losing_nothing(self, event):
        with notes.writing(self.lab, 180) as writer:
            yield writer
        (node,) = self.serves()
        assert writer.answered.keys() <= self.written(node)
        print(f"\n{event}: the client waited for {writer.longest:.1f} s at most")


@pytest.fixture(scope="module")
def made(tmp_path_factory):
    """It has served before its owner chose `on_nodes`."""
    folder = tmp_path_factory.mktemp("own")
    with booted(folder / "lab", LabSpec(nodes=2, disk=48, memory=400, flavour="full")) as lab:
        pair = OwnPair(lab, folder)
        notes.install(lab)
        pair.up()
        assert "".join(pair.both(LEFT_BEHIND).values()) == ""
        started = pair.sh(N1, "systemctl show -p MainPID notes")
        pair.on_nodes = True
        with pair.losing_nothing("on_nodes is switched on"):
            pair.up("--apply-config", timeout=600)
        assert pair.sh(N1, "systemctl show -p MainPID notes") == started
        yield pair


@pytest.fixture
def pair(made):
    made.lab.heal()
    for node in (N1, N2):
        made.lab.power_on(node)
    made.settle()
    return made


def test_commands_and_the_page_work_on_both_nodes(pair):
    serving = pair.serving()
    said = pair.sh(serving, "cd /; orchestrate status; echo exit $?; orchestrate plan; echo exit $?", timeout=200)
    assert f"notes runs on {serving}" in said
    assert f"If {serving} dies now, {other(serving)} serves after about" in said
    assert said.count("exit 0") == 2, said
    assert all("orchestrate_" in text for text in pair.both(PAGE).values())
    assert pair.up("--json").json()["steps_sent"] == 0


def test_a_power_cut_is_taken_over_and_told_once(pair):
    first = pair.serving()
    with pair.losing_nothing("power cut"):
        pair.lab.power_off(first)
    assert pair.serves() == [other(first)]
    pair.until(lambda: "node-off" in pair.sh(other(first), f"cat {ALERTS}"), "the alert is sent", 120)
    pair.lab.power_on(first)
    pair.settle()  # the lead has gone to the node that was off

    def phases():
        return [one["status"] for one in pair.alerts() if (one["name"], one["about"]) == ("node-off", first)]

    pair.until(lambda: "cleared" in phases(), "the end is told", 180)
    assert [one for one in phases() if one != "repeated"] == ["raised", "cleared"]


def test_a_reboot_is_a_hand_over(pair):
    first = pair.serving()
    pair.sh(other(first), "dmesg --clear")
    with pair.losing_nothing("reboot"):
        pair.lab.reboot(first)
    pair.settle()
    assert pair.serves() == [other(first)]
    assert "orchestrate-fence" not in pair.sh(other(first), "dmesg")


@pytest.mark.long
def test_without_its_link_the_standby_gives_way_and_cannot_be_promoted(pair):
    serving = pair.serving()
    standby = other(serving)
    with pair.losing_nothing("replication network"):
        pair.lab.cut(standby, "repl")
        pair.until(lambda: "/Outdated" in pair.proc(serving), "the Primary goes on", 90)
    assert pair.lab.is_on(standby)
    assert pair.lab.run(standby, "drbdadm primary r0").returncode != 0


@pytest.mark.long
def test_after_a_blackout_only_the_node_that_served_last_starts_alone(pair):
    last = pair.serving()
    with pair.losing_nothing("one after the other"):
        before = pair.sh(last, MARK)  # of an earlier time alone
        pair.lab.power_off(other(last))
        pair.until(lambda: pair.sh(last, MARK) not in ("", before), "it has the mark", 90)
        pair.lab.power_off(last)
        pair.lab.power_on(other(last))
        pair.until(
            lambda: "cannot know" in pair.sh(other(last), "journalctl -b -u orchestrate-node"), "it says why", 300
        )
        assert pair.lab.run(other(last), "drbdadm up r0; drbdadm primary r0").returncode != 0
        assert pair.serves() == []
        pair.lab.power_off(other(last))
        pair.lab.power_on(last)
    assert pair.serves() == [last]


@pytest.mark.long
def test_both_shut_down_and_both_come_back(pair):
    with pair.losing_nothing("both shut down"):
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(lambda node: pair.lab.run(node, "systemctl poweroff >/dev/null 2>&1 &"), (N1, N2)))
        pair.until(lambda: not any(map(pair.lab.is_on, (N1, N2))), "both are off", 240)
        for node in (N1, N2):
            pair.lab.power_on(node)
    assert "recovery complete" not in "".join(pair.both("dmesg | grep drbd1").values())


def later_version(folder):
    """The words that start a copy of this program, which differs in a comment."""
    for package in ("orchestrator", "states"):
        shutil.copytree(Path(__file__).parents[2] / package, folder / package)
    with (folder / "orchestrator/__init__.py").open("a") as newer:
        newer.write("# a later version\n")
    return "env", f"PYTHONPATH={folder}", sys.executable, "-P", "-m", "orchestrator"


@pytest.mark.long
def test_an_upgrade_and_a_restart_of_the_units_stop_nothing(pair, tmp_path):
    serving = pair.serving()
    started = pair.sh(serving, "systemctl show -p MainPID notes")
    newer_pair = OwnPair(pair.lab, pair.folder, on_nodes=True)
    newer_pair.program = later_version(tmp_path)
    with pair.losing_nothing("upgrade"):
        newer_pair.up(timeout=600)
        pair.both("systemctl restart orchestrate-hand-over; systemctl kill -s KILL orchestrate-node")
        newer_pair.settle()
    assert pair.sh(serving, "systemctl show -p MainPID notes") == started
    assert pair.sh(serving, "cat /usr/local/lib/orchestrate/*/orchestrator/__init__.py").count("__version__ =") == 1
    assert "a later version" in pair.sh(serving, "cat /usr/local/lib/orchestrate/*/orchestrator/__init__.py")
    pair.up(timeout=600)


def test_without_the_key_all_of_it_is_removed(pair):
    pair.on_nodes = False
    with pair.losing_nothing("on_nodes is switched off"):
        pair.up("--apply-config")
    pair.until(lambda: not "".join(pair.both(LEFT_BEHIND).values()), "nothing is left")
    assert pair.up("--json").json()["steps_sent"] == 0
