"""What is decided about a problem follows from its kind and its subject, also after it was stored."""

import re
from pathlib import Path

import pytest
from attrs import evolve

from fixtures.situations import HERE, ONE, OTHER, load, situations
from orchestrator.drbd.definitions.compare_with_config import DefinitionTexts, compare_definition
from states.health.assessment import Assessment
from states.health.problem_kinds import (
    DEGRADED,
    LAYER_DOWN,
    LAYER_HUNG,
    NODE_UNREACHABLE,
    NOT_SERVED,
    SPLIT_BRAIN,
    alarm_from_record,
    alarm_to_record,
)
from states.history.records import read_step_key
from states.model.facts import LayerFact
from states.model.goal import ReadySteps
from states.model.problem import ClientsOf, LayerOnNode, Problem
from states.model.state_enums import Direction
from states.planning.decide import decide
from states.planning.repair.plan import RepairPolicies, SupervisorDecision
from states.subjects.witness.arbiter import WITNESS
from states.watch.alarm_timing import OUTAGE_SECONDS, RECONNECT_SECONDS, SETTLE_SECONDS, AlarmTimer, Moment

RESOURCE_FILE = "resource r0 { }"


def test_no_two_kinds_have_one_code():
    files = (path for top in ("states", "orchestrator") for path in (Path(__file__).parents[2] / top).rglob("*.py"))
    codes = [code for path in files for code in re.findall(r'ProblemKind\(\s*"([^"]+)"', path.read_text())]
    assert "split-brain" in codes
    assert [code for code in set(codes) if codes.count(code) > 1] == []


def test_a_stored_alarm_keeps_its_kind_and_its_subject():
    cases = (case for case in situations() if case.goal.direction is Direction.UP)
    for alarm in (one for case in cases for one in Assessment(case.goal, case.facts).problems):
        record = alarm_to_record(alarm)
        again = alarm_from_record(record)
        assert alarm_to_record(again) == record
        assert evolve(again.kind, severity=alarm.kind.severity) == alarm.kind
        assert again.is_outage if alarm.kind is NOT_SERVED else again.subject == alarm.subject


def test_the_key_of_every_planned_step_can_be_read_back():
    decisions = (decide(case.goal, case.facts, case.ledger) for case in situations())
    for step in (step for one in decisions if isinstance(one, ReadySteps) for step in one.steps):
        found = read_step_key(str(step.key))
        assert found.kind is step.kind
        if found.of_layer or step.resource:
            assert found.subject == (step.layer if found.of_layer else step.resource)


def seconds_until_raised(alarm, *, leaving=False):
    case, timer = load(HERE / "service-serves"), AlarmTimer(RepairPolicies())
    health = Assessment(case.goal, case.facts.with_node(evolve(case.facts.node(OTHER), leaving=leaving)))
    moments = (Moment(health, SupervisorDecision((alarm,)), now) for now in range(100))
    return next((moment.now for moment in moments if timer.standing_alarms(moment, {})), None)


@pytest.mark.parametrize(
    ("subject", "what", "seconds"),
    [(ClientsOf("r0"), "any words", OUTAGE_SECONDS), ("clients", "clients is not served by any node", 0)],
)
def test_an_outage_is_not_known_by_its_words(subject, what, seconds):
    assert seconds_until_raised(Problem(NOT_SERVED, subject, what)) == seconds


@pytest.mark.parametrize(
    ("said", "what", "seconds"),
    [
        ("IP 10.0.0.1 not found on this host.", f"{ONE} has lost its address for replication", 20),
        ("Parse error", f"DRBD's resource file on {ONE} has a fault", 0),
    ],
)
def test_a_lost_address_is_not_blamed_on_the_resource_file_and_may_be_a_flap(said, what, seconds):
    case = load(HERE / "service-serves")
    node, texts = case.facts.node(ONE), DefinitionTexts("", said, RESOURCE_FILE, {})
    defined = compare_definition(ONE, "r0", texts, RESOURCE_FILE, frozenset()).defined
    layers = node.layers.with_item(LayerFact("config", defined.state, defined.detail))
    node = node.with_side("r0", node.side("r0").changed(defined=defined), layers=layers)
    problems = Assessment(case.goal, case.facts.with_node(node)).problems
    (alarm,) = (one for one in problems if one.about == f"config on {ONE}")
    assert (alarm.code, alarm.what, seconds_until_raised(alarm)) == ("layer-failed", what, seconds)


@pytest.mark.parametrize(
    ("kind", "subject", "seconds"),
    [
        (LAYER_DOWN, LayerOnNode("mount on", OTHER), None),
        (LAYER_DOWN, LayerOnNode("mount on", ONE), SETTLE_SECONDS),
        (LAYER_HUNG, LayerOnNode("mount on", OTHER), 0),
        (NODE_UNREACHABLE, OTHER, None),
        (NODE_UNREACHABLE, ONE, RECONNECT_SECONDS),
        (DEGRADED, "r0", None),
        (SPLIT_BRAIN, "r0", 0),
    ],
)
def test_a_reboot_explains_only_its_own_problems_whatever_a_service_is_called(kind, subject, seconds):
    assert seconds_until_raised(Problem(kind, subject, ""), leaving=True) == seconds


@pytest.mark.parametrize(("uptime", "codes"), [(15.0, []), (90.0, ["no-witness"])])
def test_a_silent_witness_is_no_alarm_before_the_network_is_up(uptime, codes):
    case = next(
        one for one in situations() if one.goal.arbiter is WITNESS and not Assessment(one.goal, one.facts).problems
    )
    node = case.facts.node(ONE)
    silent = evolve(node, uptime=uptime, witness=evolve(node.witness, answers=False, trouble="no route to host"))
    assert [one.code for one in Assessment(case.goal, case.facts.with_node(silent)).problems] == codes
