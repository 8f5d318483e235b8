"""What is said of a node that has not answered in time, and what is made of a check that was slow."""

from __future__ import annotations

import pytest
from attrs import evolve

from orchestrator.node.script_runner import parse_node_reply
from orchestrator.supervisor.observe.signs_of_life import SignsOfLife
from orchestrator.supervisor.observe.stalls import AddressSilenceDetector
from orchestrator.transport import CommandExited, CommandNotSent, TransportFailure
from states.health.assessment import Assessment
from states.model.problem import Severity
from states.model.remedy import ManualTaskKind
from states.model.service_checks import (
    PATIENT,
    VERY_PATIENT,
    CheckHistory,
    CheckOutcome,
    CheckReply,
    CheckRound,
    CheckRoute,
)
from states.planning.next_step_advice import next_step
from tests.states.on_nodes_support import GOAL, ONE, OTHER, SERVING, changed, installed, lost, repaired, with_tickets

WHOLE = with_tickets(installed(SERVING))
STANDBY_FENCED = changed(lost(WHOLE, OTHER), ONE, off=(OTHER,))
SERVER_FENCED = changed(lost(WHOLE, ONE), OTHER, off=(ONE,))
SLOW_LOGIN, SLOW_LOOK = CommandNotSent(TransportFailure.SLOW_LOGIN, "15 s"), CommandExited(124, b"", b"")
ROUND = CheckRound(CheckRoute("files", "r0", ONE, OTHER), "192.0.2.50", pinged=True)
HUNG = CheckReply("port 445", CheckOutcome.HUNG, "does not answer", late=True)


def after(facts, name, outcome):
    return facts.with_node(parse_node_reply(name, outcome, (), 0.0).facts)


def problems(facts):
    return {one.key: one for one in Assessment(GOAL, facts).problems}


@pytest.mark.parametrize(
    "facts",
    [after(WHOLE, ONE, SLOW_LOGIN), after(lost(WHOLE, ONE), ONE, SLOW_LOOK)],
    ids=["DRBD is connected", "it runs a look"],
)
def test_a_slow_server_is_no_outage(facts):
    assert problems(facts)[f"node-slow:{ONE}"].what == f"{ONE} did not answer in time, but it is running"
    assert all(one.severity is not Severity.CRITICAL for one in problems(facts).values())
    assert next_step(GOAL, facts).first.kind is ManualTaskKind.WAIT


def test_a_silent_server_without_any_sign_of_life_is_an_outage():
    facts = changed(lost(WHOLE, ONE), ONE, late=True)
    assert problems(facts)["not-served:r0"].what == "clients of opt are not served by any node that can be reached"


def test_a_server_of_which_only_the_ssh_port_answers_is_critical_and_is_not_called_dead():
    outage = problems(after(lost(WHOLE, ONE), ONE, SLOW_LOGIN))["not-served:r0"]
    assert (outage.severity, outage.what) == (Severity.CRITICAL, "it is not known whether clients of opt are served")


@pytest.mark.parametrize(
    "facts",
    [
        after(STANDBY_FENCED, OTHER, SLOW_LOGIN),
        after(STANDBY_FENCED, OTHER, SLOW_LOOK),
        changed(STANDBY_FENCED, OTHER, late=True, inconclusive=True),
        changed(WHOLE, ONE, off=(OTHER,)).with_node(evolve(STANDBY_FENCED.node(OTHER), late=True)),
    ],
    ids=["its port answers", "it runs a look", "status has waited 3 s", "DRBD is connected"],
)
def test_an_old_record_does_not_make_a_slow_node_off(facts):
    assert STANDBY_FENCED.nodes_known_off == {OTHER}
    assert (facts.nodes_known_off, facts.describe_absence(OTHER)) == (set(), "did not answer in time")
    assert f"node-off:{OTHER}" not in problems(facts)
    assert f"switch {OTHER} on" not in str(next_step(GOAL, facts))


def test_a_fenced_server_that_is_back_and_slow_hides_no_outage_and_delays_no_take_over():
    facts = after(SERVER_FENCED, ONE, SLOW_LOGIN)
    assert problems(facts)["not-served:r0"] == problems(SERVER_FENCED)["not-served:r0"]
    assert repaired(facts)[0] == repaired(SERVER_FENCED)[0] != []


def test_a_record_counts_no_more_once_the_node_has_spoken():
    signs, silent = SignsOfLife(), changed(STANDBY_FENCED, OTHER, late=True)
    signs.note_line(OTHER, WHOLE)
    assert list(signs.add_to_unseen_nodes(silent, "admin1", ())) == []
    signs.note_line(OTHER, STANDBY_FENCED)
    assert silent.with_node(*signs.add_to_unseen_nodes(silent, "admin1", ())).nodes_known_off == set()
    assert list(signs.add_to_unseen_nodes(STANDBY_FENCED, "admin1", ())) == [], "its address is dead again"


def patience_until_fault(found):
    history, waited = CheckHistory(frozenset({(OTHER, HUNG.check)})), []
    while history.lasting_fault is None:
        waited.append(history.next_patience)
        history = history.with_round(evolve(found, patience=waited[-1]), 0, len(waited), dark=False)
    return waited


@pytest.mark.parametrize(
    ("reply", "busy", "last"),
    [
        (HUNG, False, PATIENT),
        (HUNG, True, VERY_PATIENT),
        (CheckReply(HUNG.check, CheckOutcome.REFUSED), True, PATIENT),
    ],
)
def test_only_a_late_answer_of_a_busy_node_is_waited_for_longer(reply, busy, last):
    assert patience_until_fault(evolve(ROUND, replies=(reply,), busy=busy)) == [1, 1, last]


@pytest.mark.parametrize("busy", [False, True])
def test_a_slow_round_of_a_busy_node_is_no_silence_of_the_address(busy):
    detector = AddressSilenceDetector()
    detector.add(ROUND, began=0, ended=1, failing_since=0)
    passed = (CheckReply(HUNG.check, CheckOutcome.PASSED),)
    one_lost_ping = evolve(ROUND, replies=passed, pinged=False, neighbour_answered=True, busy=busy)
    assert (detector.add(one_lost_ping, began=4, ended=9, failing_since=3) is None) is busy
