"""When the nightly update is due, and when waiting updates are an alarm."""

import pytest
from attrs import evolve

from states.subjects.updates.nightly import (
    NO_OBSTACLE,
    HeldUpdates,
    Night,
    Setback,
    parse_setback,
    present_night,
    updates_problem,
)
from tests.support.manual import manual_text

HOUR, DAY, NOW = 3600, 86400, 1_800_000_000
WAITING = HeldUpdates("a", ("samba",), NOW - HOUR, is_automatic=True)
PUT_OFF = Setback(NOW - 60, "b cannot be reached", False, NOW + HOUR)


@pytest.mark.parametrize(("hour", "gone"), [(22, None), (23, 0), (1, 2), (2, None)])
def test_a_night_can_span_midnight(hour, gone):
    night = present_night((23 * 60, 2 * 60), NOW, hour * HOUR)
    assert night == (None if gone is None else Night(NOW - gone * HOUR, NOW + (3 - gone) * HOUR))


@pytest.mark.parametrize(
    ("age", "has_failed", "is_due"),
    [(60, False, False), (1800, False, True), (1800, True, False), (DAY, True, True), (-9 * DAY, True, True)],
)
def test_a_failed_update_waits_for_the_next_night(age, has_failed, is_due):
    setback = evolve(PUT_OFF, at=NOW - age, has_failed=has_failed)
    assert Night(NOW - HOUR, NOW + HOUR).is_attempt_due(setback, NOW) is is_due


@pytest.mark.parametrize(
    ("changes", "seen"),
    [
        ({}, None),
        ({"setback": PUT_OFF}, None),
        ({"setback": PUT_OFF.after(evolve(PUT_OFF, alarm_from=NOW - DAY))}, "put off: b cannot be reached"),
        ({"since": NOW - 4 * DAY}, "waited for 4 days"),
        ({"since": NOW - 4 * DAY, "is_automatic": False}, None),
        ({"packages": (), "setback": evolve(PUT_OFF, has_failed=True)}, None),
        ({"packages": (), "setback": evolve(PUT_OFF, has_failed=True), "is_unfinished": True}, "b cannot be reached"),
    ],
)
def test_the_alarm(changes, seen):
    problem = updates_problem([evolve(WAITING, **changes), HeldUpdates("b")], "", NOW)
    assert problem is None if seen is None else problem.evidence.endswith(seen)


def test_a_node_without_automatic_updates_beside_one_with_them_is_named():
    found = [WAITING, evolve(WAITING, node="b", is_automatic=False)]
    assert updates_problem(found, "", NOW).evidence == "b has no automatic updates"


def test_without_automatic_updates_a_long_wait_is_an_alarm():
    by_hand = [[evolve(WAITING, is_automatic=False, since=NOW - days * 86400)] for days in (13, 15)]
    assert [updates_problem(one, "", NOW) is None for one in by_hand] == [True, False]


def test_a_record_is_read_back_and_a_damaged_one_is_none():
    assert [parse_setback(text) for text in (PUT_OFF.as_json(), "", "[]", '{"at": 1}')] == [PUT_OFF, None, None, None]


def test_the_alarms_that_are_no_obstacle_exist():
    assert not [code for code in NO_OBSTACLE if f"\n| `{code}` |" not in manual_text("alarms.md")]
