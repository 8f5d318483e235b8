"""Every output has the problems that a supervisor raises, in every situation. tests/sim/test_same_problems.py types the
commands beside a running supervisor."""

import io
import re
from contextlib import redirect_stdout

import pytest
from attrs import evolve

from fixtures.obedient.reader import faults_of
from fixtures.situations import HERE, OTHER, load, situations
from orchestrator.cli.check import findings_of_check
from orchestrator.cli.overview import row_from_facts
from orchestrator.cli.status_plugin import cluster_plugin_line
from orchestrator.cli.status_report import print_status, status_to_json
from orchestrator.render import print_findings
from orchestrator.supervisor.listeners.first_seen_times import FirstSeenTimes
from orchestrator.supervisor.listeners.metrics import PublishedSnapshot
from orchestrator.supervisor.supervisor import snapshot_with_alarms
from orchestrator.web.cluster_json import cluster_page_sections
from states.health.assessment import Assessment
from states.health.cluster_findings import collect_findings, exit_code_for_findings, has_no_data_yet
from states.health.next_kernel import NextKernel, next_kernel_finding
from states.health.room import FileSystemRoom
from states.machines.resource import classify_pair, worst_pair
from states.model.fullness import Fullness
from states.model.goal import RunLedger
from states.model.problem import Severity
from states.model.state_enums import Layer, Role
from states.planning.next_step_advice import next_step
from states.planning.repair.limits import RepairHistory
from states.planning.repair.plan import RepairPolicies
from states.watch.alarm_timing import MAX_ALARM_HOLD_SECONDS, AlarmTimer, Moment
from states.watch.cluster_condition import condition_of
from states.watch.cluster_snapshot import ClusterSnapshot, StateMachineStatus
from states.watch.supervisor_decision import decide_alarms_and_repair
from tests.states.outputs_support import config_with, plain_goal

NO_DRBD = next_kernel_finding(NextKernel(OTHER, "7.2.0", None, "6.12.0", "8.4.11"))


def with_room(facts, percent):
    for node in facts.nodes:
        for fact in (one for one in node.layers if one.kind == "mount" and one.state is Layer.UP):
            room = Fullness(percent, (100 - percent) * 1024, 102400)
            facts = facts.with_node(facts.node(node.name).with_layer(evolve(fact, room=room)))
    return facts


def raised_when_it_lasts(goal, facts, probed):
    """By the supervisor's own decision and timer. These facts show no supervisor, so it begins no repair."""
    decision = decide_alarms_and_repair(RepairPolicies(), goal, facts, RunLedger(), RepairHistory(), 0.0)
    decision = evolve(decision, repair=None)
    timer, raised = AlarmTimer(RepairPolicies()), {}
    for now in (0.0, MAX_ALARM_HOLD_SECONDS + 1):
        raised = timer.standing_alarms(Moment(Assessment(goal, facts), decision, now), raised, certain=probed)
    return tuple(raised.values())


def status_text(config, facts, probed=(), *, layers=False):
    with redirect_stdout(io.StringIO()) as out:
        print_status(config, facts, {}, (), probed, layers=layers)
    return out.getvalue()


def page_of(config, snapshot):
    times = FirstSeenTimes()
    times.update_from_snapshot(snapshot)
    return cluster_page_sections("nas", PublishedSnapshot(snapshot, {}, 60.0, config, times))


def agreed_codes(goal, facts, probed):
    config, raised = config_with(goal, facts), raised_when_it_lasts(goal, facts, probed)
    wanted = {(one.key, one.severity.value) for one in raised}
    worst = max((one.severity for one in raised), key=lambda one: one.rank, default=None)

    status = status_to_json(config, facts, {}, (), probed)
    assert {(f"{one['code']}:{one['about']}", one["severity"]) for one in status["alarms"]} == wanted
    assert not faults_of(status), status["verdict"]["text"]
    text = status_text(config, facts, probed, layers=True)
    assert all(one.headline in text for one in raised if one.severity is not Severity.NOTICE)

    row = row_from_facts(config, facts, probed=probed)
    line = cluster_plugin_line(row, facts, 0)
    assert {(one.key, one.severity.value) for one in row.health.alarms} == wanted
    assert f" alarms={len(wanted)};" in line
    assert line.startswith("DRBD CRITICAL") == (worst is Severity.CRITICAL)
    assert not (raised and line.startswith("DRBD OK"))

    found, out = findings_of_check(config, facts, (*probed, *collect_findings(goal, facts))), io.StringIO()
    print_findings(found, out)
    assert {one.code for one in raised} <= {one.code for one in found}
    assert all(one.advice.is_actionable for one in found)
    assert not (raised and "nothing found" in out.getvalue())
    if not has_no_data_yet(goal, facts):
        assert {(one.code, one.severity) for one in raised} <= {(one.code, one.severity) for one in found}
        assert exit_code_for_findings(found) or worst in (None, Severity.NOTICE)

    machines = tuple(
        StateMachineStatus(one.name, classify_pair(worst_pair(facts, one, RunLedger())), 1.0) for one in goal.resources
    )
    snapshot = snapshot_with_alarms(
        config, ClusterSnapshot("nas", 1.0, goal, facts, machines, alarms=probed), RunLedger()
    )
    page = page_of(config, snapshot)
    assert {(one["key"], one["severity"]) for one in page["alarms"]} == wanted
    assert [one["name"] for one in page["head"]["room"]] == list(status["room"])

    history = condition_of(snapshot, command=False)
    recorded = (one for one in raised if one.severity is not Severity.NOTICE and not one.kind.implied_in_history)
    assert {(one, history.severity_of(one)) for one in history.alarms} == {(one.what, one.severity) for one in recorded}

    for one in page["resources"]:
        if any(node.side(one["name"]).role is Role.PRIMARY for node in facts.nodes):
            assert "Down" not in (one["state"], status["resources"][one["name"]]["state"])
    return {one.code for one in raised}


@pytest.mark.parametrize("case", situations(), ids=lambda case: case.name)
def test_in_every_situation_also_with_a_full_file_system_and_a_next_kernel_without_drbd(case):
    goal, full = plain_goal(case), with_room(case.facts, 100)
    more = {"next-kernel", *["file-system-full"] * (full != case.facts)}
    assert agreed_codes(goal, full, (NO_DRBD,)) == agreed_codes(goal, case.facts, ()) | more


@pytest.mark.parametrize("name", ["service-serves", "stack-there"])
@pytest.mark.parametrize(
    ("percent", "said", "is_first"),
    [
        (89, "is 89 % full: 11.0 MiB of 100.0 MiB free.", False),
        (90, "is 90 % full", True),
        (100, "is full: 0 KiB", True),
    ],
)
def test_status_and_the_page_tell_the_room_in_both_layouts(name, percent, said, is_first):
    case = load(HERE / name)
    goal, facts = plain_goal(case), with_room(case.facts, percent)
    config = config_with(goal, facts)
    text = status_text(config, facts)
    assert (said in text, said in text.splitlines()[1]) == (True, is_first)
    assert status_to_json(config, facts, {})["room"]["opt"]["free_kib"] == (100 - percent) * 1024
    (room,) = page_of(config, ClusterSnapshot("nas", 1.0, goal, facts))["head"]["room"]
    assert (said in room["words"], room["low"]) == (True, is_first)


def test_check_names_a_lost_disk_also_in_maintenance():
    case = load(HERE / "service-leaves-a-lost-disk")
    goal, facts = plain_goal(case), case.facts.with_node(evolve(case.facts.node(OTHER), maintenance="new disk"))
    found = findings_of_check(config_with(goal, facts), facts, collect_findings(goal, facts))
    assert ("not-whole", Severity.WARNING) in {(one.code, one.severity) for one in found}


@pytest.mark.parametrize(
    ("name", "severity"), [("blank", Severity.NOTICE), ("inconsistent", Severity.NOTICE), ("down", Severity.CRITICAL)]
)
def test_to_check_a_pair_that_serves_nobody_is_a_danger_once_it_has_data(name, severity):
    case = load(HERE / name)
    (found,) = findings_of_check(config_with(plain_goal(case), case.facts), case.facts, ())
    assert (found.code, found.severity) == ("not-served", severity)


def test_the_alarms_of_a_node_that_is_off_advise_the_same():
    compared = 0
    for situation in situations():
        found = {one.code: one for one in Assessment(plain_goal(situation), situation.facts).problems}
        if {"node-off", "degraded"} <= found.keys() and len(situation.facts.nodes) == 2:
            is_served = bool(Assessment(plain_goal(situation), situation.facts).serving.nodes)
            assert ("the other node continues" in found["node-off"].what) == is_served, situation.name
            assert "switch the other node on" not in str(found["degraded"].advice), situation.name
            compared += found["node-off"].advice == found["degraded"].advice
    assert compared


@pytest.mark.parametrize(("name", "command"), [("inconsistent", "up"), ("volumes-one-is-new", "down")])
def test_the_alarm_of_new_disks_advises_the_next_step_to_the_first_copy(name, command):
    """`up` makes no first copy while a node is Primary."""
    case = load(HERE / name)
    (alarm,) = Assessment(plain_goal(case), case.facts).problems
    assert alarm.advice.command == ("orchestrate", command)


@pytest.mark.parametrize(
    ("percent", "free", "named"),
    [(100, 910, True), (93, 500, True), (100, 0, False), (90, 100, False), (9, 910, False)],
)
def test_a_full_file_system_with_many_free_blocks_names_its_inodes(percent, free, named):
    assert ("inodes" in FileSystemRoom("files", OTHER, Fullness(percent, free, 1000)).summary) is named


def test_a_frozen_mount_leads_to_its_page_and_not_only_to_a_wait_or_a_power_cut():
    case = load(HERE / "service-serves")
    node, mount = next(
        (n, one) for n in case.facts.nodes for one in n.layers if (one.kind, one.state) == ("mount", Layer.UP)
    )
    goal, facts = plain_goal(case), case.facts.with_node(node.with_layer(evolve(mount, state=Layer.HUNG)))
    facts = facts.with_node(facts.node(OTHER).with_layer(node.layer("sealed opt")))
    found = [
        one
        for one in (*Assessment(goal, facts).problems, *collect_findings(goal, facts, ()))
        if one.code == "layer-hung"
    ]
    assert ["a hung layer" in one.remedy for one in found] == [True, True]
    assert re.search(f"wait until the mount of .* on {node.name} answers.*a hung layer", str(next_step(goal, facts)))
