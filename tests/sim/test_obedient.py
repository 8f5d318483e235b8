"""The obedient administrator from a part of its starts (`make obedient` takes all), and proof that it notices bad
advice."""

from __future__ import annotations

from functools import cache

import pytest

from fixtures.obedient import sources
from fixtures.obedient.administrator import End
from fixtures.obedient.starts import starts
from orchestrator import advice_output
from states.health import boot_order, verdict
from states.model.remedy import UP, Advice, ManualTask, ManualTaskKind
from states.planning import pair as planning

ONE, OTHER = "linux-nas01", "linux-nas02"
EVERY = 23
"""It shares no factor with the number of faults of a kind of pair, so that each kind gets other faults."""
OLD_COPY = "by hand with policies, DRBD 8.4/the second node fails first and comes back first"
BLOCKED = "by hand, DRBD 8.4/the port is blocked on the first node"
MOUNTED = "by hand, DRBD 8.4/the backing disk is mounted on the second node"
DEAD = "service without agents/power cut on the first node, lasts"


@cache
def by_name():
    return {start.name: start for start in starts()}


EDGE_CASES = [f"situation by hand/{name}" for name in ("no-fencing", "outdated-both", "protocol-a-and-two-primaries")]


@pytest.mark.parametrize("name", dict.fromkeys([*list(by_name())[::EVERY], *EDGE_CASES]))
def test_the_advice_leads_to_a_healthy_pair_or_to_a_decision(name):
    walk = by_name()[name].walk(0, sources.status)
    assert walk.end is not End.FAILED, "\n".join((walk.why, *walk.steps))


@pytest.mark.parametrize(
    ("name", "end"),
    [
        (OLD_COPY, End.HEALTHY),
        (BLOCKED, End.HEALTHY),
        (MOUNTED, End.DECISION),
        (DEAD, End.HEALTHY),
        ("routine work, DRBD 8.4/new port", End.HEALTHY),  # the pair has no secret yet
        ("by hand with a missing handler, DRBD 9/power cut on the first node, is over", End.HEALTHY),
        ("GFS2 fenced by hand/management cut on the first node, lasts, and the second node reboots", End.HEALTHY),
        ("by hand with a missing handler, DRBD 9/several adversities 2", End.HEALTHY),
        ("situation/v9-diverged-older-wrote", End.DECISION),
    ],
)
def test_starts_from_which_bad_advice_is_tried(name, end):
    walk = by_name()[name].walk(0, sources.status)
    assert walk.end is end, "\n".join((walk.why, *walk.steps))


def test_an_alert_promises_no_first_copy_where_a_disk_has_data():
    assert by_name()["situation/new-metadata-over-data-both"].walk(0, sources.alerts).end is End.DECISION


@pytest.mark.parametrize("side", ["first", "second"])
def test_with_tickets_the_survivor_serves_before_a_node_with_a_dead_bmc_is_back(side):
    walk = by_name()[f"service with tickets/the {side} node loses its power with its BMC"].walk(0, sources.status)
    assert (walk.end, walk.served_alone) == (End.HEALTHY, True), "\n".join((walk.why, *walk.steps))


@pytest.mark.parametrize("fault", ["GFS2 withdraws", "both disks run full, and GFS2 withdraws"])
@pytest.mark.parametrize("pair", ["GFS2 with agents", "GFS2 fenced by hand"])
def test_a_withdrawn_gfs2_is_rebooted_at_once(pair, fault):
    walk = by_name()[f"{pair}/{fault} on the first node"].walk(0, sources.status)
    assert walk.end is End.HEALTHY, "\n".join((walk.why, *walk.steps))
    assert "orchestrate fence" in walk.steps[0]


def test_a_cut_link_below_gfs2_is_not_said_to_end_with_its_repair():
    walk = by_name()["GFS2 fenced by hand/link cut, lasts"].walk(0, sources.status)
    assert walk.end is End.HEALTHY, "\n".join((walk.why, *walk.steps))
    assert "one node may need a restart" in walk.steps[0]
    assert f"orchestrate fence-ack {OTHER}" in walk.steps[0]
    assert f"cut the power of {OTHER}" in walk.steps[1]


def test_check_does_not_advise_to_switch_on_a_node_that_answers():
    walk = by_name()["GFS2 with agents/power cut on the first node, is over"].walk(0, sources.check)
    assert walk.steps[0].startswith("to make r0 Primary on linux-nas01"), walk.steps


@pytest.mark.parametrize("source", [sources.check, sources.alerts])
@pytest.mark.parametrize(
    "name",
    [
        OLD_COPY,
        BLOCKED,
        MOUNTED,
        DEAD,
        "service without agents/bad disk on the first node, is over",
        "service with tickets/the second node loses its power with its BMC",
    ],
)
def test_findings_and_alarms_end_or_come_to_a_decision(name, source):
    walk = by_name()[name].walk(0, source)
    assert walk.end is not End.FAILED, "\n".join((walk.why, *walk.steps))


def test_a_finding_that_outlasts_its_advice_is_noticed(monkeypatch):
    monkeypatch.setattr(boot_order, "_advise_disabling_unit", lambda *_: Advice(command=UP))
    walk = by_name()["by hand, DRBD 8.4/drbd.service is enabled on the first node"].walk(0, sources.check)
    assert (walk.end, "in a circle" in walk.why) == (End.FAILED, True)


def told_first(monkeypatch, *bad):
    """`status` gives this advice first, and its own afterwards."""
    left, real = list(bad), verdict.next_step
    monkeypatch.setattr(verdict, "next_step", lambda *seen: left.pop(0) if left else real(*seen))


@pytest.mark.parametrize(
    ("name", "bad", "noticed"),
    [
        (
            OLD_COPY,
            [Advice("", ("drbdadm", "primary", "r0"), OTHER, first=ManualTask(ManualTaskKind.SWITCH_OFF, "off", ONE))],
            "an old copy was promoted",
        ),
        (BLOCKED, [Advice(command=UP)], "of a command that was to succeed"),
        (
            MOUNTED,
            [Advice(command=UP, first=ManualTask(ManualTaskKind.REPAIR_NODE, "unmount it first", OTHER))],
            "the two disks of r0 differ",
        ),
        (DEAD, [Advice(f"make {ONE} reachable")], "advice without a value"),
        (DEAD, [Advice(command=("orchestrate", "fence-ack", "NODE"))], "without real names"),
        (DEAD, [Advice(command=("orchestrate", "status"))] * 4, "in a circle"),
        (
            DEAD,
            [Advice(command=UP, first=ManualTask(ManualTaskKind.SWITCH_ON, "switch it on", ONE))],
            "the advice waits for the dead one",
        ),
        (DEAD, [None], "there is no advice"),
    ],
)
def test_bad_advice_is_noticed(monkeypatch, name, bad, noticed):
    told_first(monkeypatch, *bad)
    walk = by_name()[name].walk(0, sources.status)
    assert walk.end is End.FAILED
    assert noticed in walk.why


def test_a_command_without_the_file_is_noticed(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("ORCHESTRATE_CONFIG", raising=False)
    real = advice_output.advice_argv_for_scripts
    monkeypatch.setattr(advice_output, "advice_argv_for_scripts", lambda advice, _: real(advice, None))
    assert "cluster.toml cannot be read" in by_name()[DEAD].walk(0, sources.status).why


@pytest.mark.parametrize("pair", ["service with agents", "ours, DRBD 8.4", "ours, DRBD 9"])
def test_a_node_that_reboots_beside_an_outdated_one_serves_before_the_cable_is_repaired(pair, monkeypatch):
    start = by_name()[f"{pair}/the replication cable is cut, and the first node reboots"]
    assert start.walk(0, sources.status).end is End.HEALTHY
    monkeypatch.setattr(planning, "_serve_beside_outdated_peer", lambda *_: None)
    assert "nothing is served" in start.walk(0, sources.status).why


@pytest.mark.parametrize("mistake", ["primary --force", "create-md and primary --force"])
def test_a_forced_standby_is_recovered_by_the_advice(mistake):
    walk = by_name()[f"service with agents/the forum's `{mistake}` on the second node"].walk(0, sources.status)
    assert walk.end is End.HEALTHY, "\n".join((walk.why, *walk.steps))
