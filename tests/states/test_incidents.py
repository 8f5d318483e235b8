"""Incidents from records alone: several supervisors, clocks that differ, gaps, and what people did."""

from __future__ import annotations

import random

import pytest
from attrs import evolve

from states.health.data_safety import CopiesState
from states.history.incident_words import (
    MAX_EVENTS,
    describe_cause,
    format_availability,
    format_span,
    incident_events,
    summarize_history,
    summarize_incident,
)
from states.history.incidents import IncidentKind, history_from_records
from states.history.periods import ServiceLevel, start_of_open_outage
from states.history.records import (
    MAX_TEXT_CHARACTERS,
    WRITES_WAITED,
    Condition,
    Deed,
    DeedKind,
    Pause,
    PauseCause,
    Served,
    record_from_json,
    record_to_json,
)
from tests.states.incidents_support import ALONE, LOST, MOVED, STOPPED, WELL, watch

NOW = 10_000.0


def told(*records, since=0.0, until=None):
    return history_from_records(records, since, until, NOW)


def outages(history):
    return [(one.start, one.end) for one in history.outages]


def words(incident):
    return " ".join((describe_cause(incident), *summarize_incident(incident)))


def test_a_night_is_told_in_sentences_whatever_the_order_of_its_records():
    records = watch("admin1", NOW, (0, WELL), (1000, LOST), (1210, ALONE), (4810, MOVED))
    records += [
        Deed(1200.0, DeedKind.FENCE_ACK, "root@desk", "a"),
        Deed(1205.0, DeedKind.STEP, "admin1", "b", "promote-alone:r0:b"),
        Deed(1208.0, DeedKind.STEP, "admin1", "b", "start-layer:mount-files:b"),
        Deed(1210.0, DeedKind.STEP, "admin1", "b", "start-layer:units-files:b"),
    ]
    history = told(*records)
    (incident,) = history.incidents
    assert words(incident) == (
        "a was lost. Clients were not served for 3 min 30 s, until b took over. root@desk confirmed that a has no "
        "power. The supervisor on admin1 made b Primary of r0 and started the mount of files and the server "
        "program of files on b. "
        "For 1 h, only b had the newest data. No confirmed write was lost."
    )
    assert "The supervisor started the mount of files and the server program of files on b." in [
        one.words for one in incident_events(incident)
    ]
    assert summarize_history(history) == "1 outage of 3 min 30 s. Availability: 97.900 %."
    twice = records * 2
    random.Random(1).shuffle(twice)
    assert told(*twice) == history


def test_a_later_condition_with_an_earlier_time_corrects_those_between():
    stale = WELL | {"copies": CopiesState.UNKNOWN}
    assert outages(told(*watch("x", NOW, (0, WELL), (103, stale), (100, LOST), (110, MOVED)))) == [(100, 110)]


@pytest.mark.parametrize("ahead", [-3, 0, 3])
def test_an_outage_ends_under_the_next_supervisor_whose_clock_differs(ahead):
    first = watch("b", 110, (0, WELL), (100, LOST), (109.5, STOPPED), ended=True)
    history = told(*first, *watch("admin1", NOW, (111 + ahead, MOVED)))
    assert outages(history) == [(100, 111 + ahead)]
    assert "not served for about" in words(history.incidents[0])


def test_of_two_supervisors_that_are_cut_off_from_each_other_the_one_that_sees_the_service_counts():
    history = told(*watch("a", NOW, (0, WELL)), *watch("b", 500, (100, LOST), ended=True))
    assert (history.incidents, history.availability) == ((), 1)


@pytest.mark.parametrize("cut_off_leads_from", [-5, 115])
def test_checks_that_get_no_answer_count_more_than_the_view_of_the_node_without_its_cable(cut_off_leads_from):
    outside = watch("b", NOW, (0, WELL), (100, STOPPED | {"lost": ("a",)}), (150, ALONE))
    inside = watch("a", 145, (cut_off_leads_from, WELL | {"lost": ("b",)}), on_node=True)
    assert outages(told(*outside, *inside)) == [(100, 150)]


@pytest.mark.parametrize(("cut_at", "outage_from"), [(80, 80), (20, 100)])
def test_an_outage_begins_when_the_leader_without_its_cable_lost_its_peer(cut_at, outage_from):
    """The other supervisor leads only later. After a long time without its peer, the leader has not lost its cable."""
    inside = watch("a", 145, (0, WELL), (cut_at, WELL | {"lost": ("b",)}), on_node=True)
    outside = watch("b", NOW, (100, STOPPED | {"lost": ("a",)}), (150, ALONE))
    assert outages(told(*outside, *inside)) == [(outage_from, 150)]


def test_a_node_that_is_shut_out_does_not_prolong_the_outage():
    winner = watch("b", NOW, (0, WELL), (100, STOPPED | {"lost": ("a",)}), (150, ALONE | {"off": ("a",)}))
    loser = watch("a", 180, (140, STOPPED | {"lost": ("b",), "off": ()}), on_node=True)
    assert outages(told(*winner, *loser)) == [(100, 150)]


def test_a_lost_node_that_is_found_serving_had_an_outage_while_its_writes_waited():
    history = told(*watch("x", NOW, (0, WELL), (100, LOST), (102, LOST | {"waited_until": 105.0}), (400, WELL)))
    assert (outages(history), history.seconds(ServiceLevel.UNKNOWN)) == ([(100, 105)], 295)
    assert words(history.incidents[0]).startswith("a was lost. Clients were not served for at least 5 s.")


def test_a_supervisor_that_died_with_its_node_dates_the_outage():
    after = watch("b", NOW, (700, STOPPED), (710, MOVED))
    assert outages(told(*watch("a", 100, (0, WELL), on_node=True), *after)) == [(101, 710)]
    for elsewhere in (watch("admin1", 100, (0, WELL)), watch("a", 100, (0, WELL), on_node=True, ended=True)):
        history = told(*elsewhere, *after)
        assert (outages(history), history.seconds(ServiceLevel.UNWATCHED)) == ([(700, 710)], 600)
        assert not history.outages[0].exact


def test_a_shutdown_stops_the_service_when_it_has_stopped_the_supervisor():
    before = watch("a", 100, (0, WELL), on_node=True, ended=True)
    history = told(*before, *watch("b", NOW, (104, STOPPED | {"leaving": ("a",), "command": True}), (108, MOVED)))
    (outage,) = history.incidents[0].outages
    assert (outage.start, outage.end, outage.planned) == (100, 108, True)


@pytest.mark.parametrize("stopped", [103.5, 105.0])
def test_a_shutdown_that_leaves_the_move_to_the_next_supervisor_serves_until_that_one_takes_the_address(stopped):
    before = watch("a", 100, (0, WELL), on_node=True, ended=True)
    after = watch("b", NOW, (104, STOPPED | {"leaving": ("a",), "command": True}), (108, MOVED))
    step = Deed(stopped, DeedKind.STEP, "b", "a", "stop-layer:address-files:a")
    (outage,) = told(*before, *after, step).incidents[0].outages
    assert (outage.start, outage.end, outage.planned) == (stopped, 108, True)


def test_a_take_over_by_hand_after_the_supervisor_died_with_its_node_is_an_outage():
    before = watch("a", 100, (0, WELL), on_node=True)
    history = told(*before, *watch("b", NOW, (170, ALONE)))
    assert (outages(history), history.outages[0].exact) == ([(101, 170)], False)
    assert outages(told(*before, *watch("b", NOW, (170, WELL | {"nodes": ("b",)})))) == [], "it may have been moved"
    assert outages(told(*before, *watch("b", NOW, (700, ALONE)))) == [], "the node may have died much later"


def test_writes_waited_for_a_standby_that_died_with_the_supervisor():
    before = watch("a", 100, (0, MOVED), on_node=True, wait=2.5)
    history = told(*before, *watch("b", NOW, (111, ALONE)))
    assert outages(history) == [(101, 103.5)]
    assert words(history.incidents[0]).startswith("a was lost. Clients were not served for about 2 s.")
    assert told(*before, *watch("b", NOW, (111, MOVED))).incidents == (), "only the supervisor was killed"


@pytest.mark.parametrize(
    ("ago", "last", "found"),
    [
        (5, STOPPED, 100),
        (200, STOPPED, 100),
        (400, STOPPED, None),
        (5, WELL, None),
        (5, LOST | {"marked": ("a",)}, None),
    ],
)
def test_a_restarted_supervisor_finds_the_outage_that_it_has_just_left(ago, last, found):
    assert start_of_open_outage(watch("x", NOW - ago, (0, WELL), (100, last)), NOW) == found


def test_time_without_a_supervisor_is_neither_served_nor_an_outage():
    history = told(*watch("x", 2000, (1000, WELL), (1900, STOPPED)))
    assert [history.seconds(one) for one in (ServiceLevel.SERVED, ServiceLevel.OUTAGE, ServiceLevel.UNWATCHED)] == [
        900,
        100,
        9000,
    ]
    assert not history.incidents[0].ongoing
    assert summarize_history(told()) == "No supervisor has recorded anything about this time."


def test_a_lost_node_is_an_outage_unless_it_is_found_serving():
    assert told(*watch("x", NOW, (0, WELL), (100, LOST), (400, WELL))).incidents[0].kind is IncidentKind.UNKNOWN
    assert outages(told(*watch("x", NOW, (0, WELL), (100, LOST), (400, STOPPED), (410, WELL)))) == [(100, 410)]
    (incident,) = told(*watch("x", NOW - 5, (0, WELL), (100, LOST))).incidents
    assert (incident.ongoing, words(incident)) == (
        True,
        "a was lost. Clients are not served. The copies cannot be compared. Whether a write was lost is known when "
        "both copies are the same again.",
    )


def test_hours_without_ssh_before_an_outage_are_not_part_of_it():
    unseen = {"served": Served.UNKNOWN, "lost": ("a",)}
    assert outages(told(*watch("x", NOW, (0, WELL), (100, unseen), (7000, LOST), (7010, ALONE)))) == [(7000, 7010)]


@pytest.mark.parametrize(
    ("conditions", "planned", "unplanned"),
    [
        ([(100, STOPPED), (101, STOPPED | {"command": True}), (108, STOPPED), (109, MOVED)], 9, 0),
        ([(100, STOPPED | {"command": True}), (110, STOPPED), (500, WELL)], 10, 390),  # the command failed
        ([(100, STOPPED), (400, STOPPED | {"command": True}), (410, WELL)], 0, 310),  # typed to end the outage
        ([(100, STOPPED | {"marked": ("a", "b")}), (900, STOPPED | {"command": True}), (910, WELL)], 810, 0),
        ([(100, STOPPED | {"marked": ("b",)}), (110, WELL)], 0, 10),  # only the standby is in maintenance
        ([(100, LOST | {"command": True}), (110, MOVED)], 0, 10),
    ],
)
def test_only_what_a_person_asked_for_is_planned(conditions, planned, unplanned):
    history = told(*watch("x", NOW, (0, WELL), *conditions))
    assert (history.seconds(ServiceLevel.PLANNED), history.seconds(ServiceLevel.OUTAGE)) == (planned, unplanned)


def test_an_alarm_that_stands_for_long_does_not_swallow_an_outage():
    full = {"alarms": ("the file system of files is nearly full",)}
    history = told(*watch("x", NOW, (0, WELL), (100, WELL | full), (900, STOPPED | full), (905, WELL | full)))
    assert [(one.kind, one.ongoing, describe_cause(one)) for one in history.incidents] == [
        (IncidentKind.NOTICE, True, "Alarm: the file system of files is nearly full."),
        (IncidentKind.OUTAGE, False, "files does not run."),
    ]


@pytest.mark.parametrize(
    ("copies", "severity", "kinds"),
    [
        (CopiesState.EQUAL, "warning", {IncidentKind.WARNING}),
        (CopiesState.EQUAL, "critical", {IncidentKind.CRITICAL}),
        (CopiesState.COPYING, "warning", {IncidentKind.NO_SPARE}),
        (CopiesState.COPYING, "critical", {IncidentKind.NO_SPARE, IncidentKind.CRITICAL}),
    ],
)
def test_an_alarm_keeps_its_severity_and_a_resync_hides_no_critical_one(copies, severity, kinds):
    alarmed = WELL | {"copies": copies, "alarms": ("it is full",), "severities": (severity,)}
    assert {one.kind for one in told(*watch("x", NOW, (0, WELL), (100, alarmed), (900, WELL))).incidents} == kinds


@pytest.mark.parametrize(("raised", "own"), [(105, []), (115, []), (5000, [IncidentKind.CRITICAL])])
def test_a_node_that_stays_off_after_an_outage_hides_no_later_critical_alarm(raised, own):
    alarm = {"alarms": ("clients can only read",), "severities": ("critical",)}
    story = {0: WELL, 100: LOST, 110: ALONE, raised: (LOST if raised < 110 else ALONE) | alarm}
    history = told(*watch("x", NOW, *sorted(story.items())))
    assert [one.kind for one in history.incidents] == [IncidentKind.OUTAGE, *own]


def test_an_alarm_that_counts_hours_is_one_incident_and_one_event():
    def hourly(base):
        words = "no version was taken for {} hours"
        return [(1000 * hours, base | {"alarms": (words.format(hours),)}) for hours in (3, 4, 5)]

    (incident,) = told(*watch("x", NOW, (0, WELL), *hourly(WELL), (6000, WELL))).incidents
    assert (incident.start, incident.end, incident.alarm) == (3000, 6000, "no version was taken for 5 hours")
    (incident,) = told(*watch("x", NOW, (0, WELL), (100, ALONE), *hourly(ALONE))).incidents
    assert [one.at for one in incident_events(incident) if "version" in one.words] == [3000]


def test_a_split_brain_says_who_chose():
    records = watch("x", NOW, (0, WELL), (100, WELL | {"copies": CopiesState.DIFFER}), (700, WELL))
    (incident,) = told(*records, Deed(650.0, DeedKind.CONSENT, "root@desk", "b", "r0")).incidents
    assert incident.kind is IncidentKind.COPIES_DIFFER
    assert "root@desk agreed that b loses its changes of r0. The copies had different data for 10 min." in words(
        incident
    )


def test_a_fence_ack_is_told_although_no_supervisor_watched_and_a_harmless_command_is_not():
    history = told(
        Deed(50.0, DeedKind.FENCE_ACK, "root@desk", "a"), Deed(900.0, DeedKind.COMMAND, "root@desk", about="up")
    )
    assert list(map(words, history.incidents)) == ["root@desk confirmed that a has no power."]


def test_a_period_counts_its_own_part_of_an_outage_and_tells_all_of_it():
    history = told(*watch("x", NOW, (0, WELL), (100, STOPPED), (200, WELL), (900, STOPPED)), since=150.0, until=350.0)
    assert (outages(history), history.seconds(ServiceLevel.OUTAGE), history.availability) == ([(100, 200)], 50, 0.75)


def test_a_service_that_flaps_is_one_incident_of_bounded_length():
    flaps = [(100 + 2 * number, WELL if number % 2 else STOPPED) for number in range(200)]
    (incident,) = told(*watch("x", NOW, (0, WELL), *flaps)).incidents
    assert "not served 100 times, for 3 min 20 s in all" in words(incident)
    assert len(incident_events(incident)) == MAX_EVENTS + 1


def test_numbers_are_never_prettier_than_the_truth():
    assert [format_availability(one) for one in (1, 0.9999999, 0.5)] == ["100 %", "99.999 %", "50.000 %"]
    assert [format_span(one) for one in (0.2, 59.6, 3725, 90000)] == ["less than 1 s", "1 min", "1 h 2 min", "1 d 1 h"]


GOOD = Condition(1.0, "x 0", 1, **ALONE)


@pytest.mark.parametrize(
    "wrong",
    [
        {"kind": "newer"},
        {"kind": []},
        {"at": "1"},
        {"at": float("nan")},
        {"at": 1e300},
        {"served": "maybe"},
        {"lost": "a"},
        {"lost": [1]},
    ],
)
def test_a_record_that_makes_no_sense_is_skipped(wrong):
    assert record_from_json(record_to_json(GOOD) | wrong) is None


def test_a_record_is_bounded_and_may_have_fields_of_a_newer_version():
    found = record_from_json(record_to_json(GOOD) | {"why": "x" * 10_000, "newer": 1})
    assert found == evolve(GOOD, why="x" * MAX_TEXT_CHARACTERS)


# -- what the nodes know themselves ------------------------------------------------------------------------------------


def pause(at, until, cause, node="a", key="one"):
    return Pause(float(at), float(until), node, cause, "a knows why.", key)


GAP = [*watch("a", 1000, (0, WELL)), *watch("b", NOW, (1200, WELL))]


@pytest.mark.parametrize("cause", [PauseCause.STALL, PauseCause.FREEZE, PauseCause.UNIT])
def test_an_outage_while_no_supervisor_ran_is_told_from_the_nodes_evidence(cause):
    record = pause(1010, 1035, cause)
    assert record_from_json(record_to_json(record)) == record
    history = told(*GAP, record)
    (incident,) = history.incidents
    assert (outages(history), history.seconds(ServiceLevel.UNWATCHED)) == ([(1010, 1035)], 175)
    assert words(incident).startswith("a knows why. Clients were not served for about 25 s.")


def test_an_outage_that_the_next_supervisor_finds_begins_when_the_unit_stopped():
    records = [*watch("a", 1000, (0, WELL), on_node=True), *watch("b", NOW, (1040, STOPPED), (1050, WELL))]
    assert outages(told(*records)) == [(1001, 1050)]
    assert outages(told(*records, pause(1030, 1041, PauseCause.UNIT))) == [(1030, 1050)]


def test_a_freeze_ends_when_the_node_says_so_and_not_with_the_next_watch():
    records = [*watch("a", 1013, (0, WELL), (1000, STOPPED)), *watch("b", NOW, (1020, WELL))]
    assert outages(told(*records)) == [(1000, 1020)]
    assert outages(told(*records, pause(1001, 1012, PauseCause.FREEZE))) == [(1000, 1012)]


def test_a_silent_address_counts_only_where_no_outage_was_seen():
    silence = pause(500, 506, PauseCause.SILENCE)
    assert outages(told(*watch("b", NOW, (0, WELL)), silence)) == [(500, 506)]
    assert outages(told(*watch("b", NOW, (0, WELL), (503, STOPPED), (504, WELL)), silence)) == [(503, 504)]
    assert outages(told(*watch("b", NOW, (0, MOVED)), silence)) == []


def test_a_stall_of_the_standby_counts_only_while_it_has_the_copy():
    stall = pause(500, 505, PauseCause.STALL, "b")
    assert outages(told(*watch("c", NOW, (0, WELL)), stall)) == [(500, 505)]
    assert outages(told(*watch("c", NOW, (0, WELL | {"copies": CopiesState.ONE})), stall)) == []
    assert outages(told(*GAP, pause(1010, 1035, PauseCause.UNIT, "b"))) == []


def test_a_unit_that_a_supervisor_saw_stop_and_a_late_second_record_add_nothing():
    records = watch("c", NOW, (0, WELL))
    assert outages(told(*records, pause(500, 505, PauseCause.UNIT))) == []
    twice = (pause(503, 508, PauseCause.FREEZE), pause(500, 505, PauseCause.FREEZE))
    assert outages(told(*records, *twice)) == [(500, 505)]


@pytest.mark.parametrize("span", [(-9, -1), (-9, 5), (NOW + 1, NOW + 9), (505, 500)])
def test_a_pause_outside_the_recorded_time_is_left_out(span):
    assert outages(told(*watch("c", NOW, (0, WELL)), pause(*span, PauseCause.FREEZE))) == []


def test_a_dead_disk_is_no_split_brain_although_its_peer_reports_it_first():
    dead = WELL | {"copies": CopiesState.ONE, "newest": ("b",), "diskless": ("a",)}
    records = watch("b", 500, (10, WELL), (100, WELL | {"copies": CopiesState.DIFFER}), (100.2, dead), (160, WELL))
    (incident,) = told(*records).incidents
    assert (incident.kind, describe_cause(incident)) == (IncidentKind.NO_SPARE, "DRBD lost its disk on a.")
    assert "only b had the newest data" in words(incident)


def test_a_split_brain_is_named_before_the_wait_that_began_it():
    records = watch("b", 500, (10, WELL), (104, WELL | {"copies": CopiesState.DIFFER}), (160, WELL))
    (incident,) = told(*records, Pause(100, 103, "a", PauseCause.FREEZE, WRITES_WAITED, "froze")).incidents
    assert describe_cause(incident) == "Each node went on with its own data."


def test_a_wait_that_an_earlier_release_recorded_only_in_words_is_known_as_one():
    stored = {"kind": "condition", "at": 1, "watch": "w", "number": 1, "served": "no"}
    assert record_from_json(stored | {"why": "Writes waited until DRBD gave up its silent peer."}).writes_waited
    assert not record_from_json(stored | {"why": "smbd does not run."}).writes_waited


def test_the_node_that_fenced_is_not_called_lost_and_its_fence_is_told_once():
    records = watch("b", 1020, (0, WELL), (1000, LOST), on_node=True)  # the victim's supervisor has missed a
    records += watch("a", NOW, (1040, WELL))
    records += [Deed(at, DeedKind.NODE_FENCE, "a", "b", "a switched b off.", key="one") for at in (1021.0, 1023.0)]
    (incident,) = told(*records).incidents
    assert describe_cause(incident) == "b was lost."
    assert [one.at for one in incident_events(incident) if one.words == "a switched b off."] == [1021]


def test_an_outage_beside_a_time_without_a_supervisor_has_lasted_at_least_so_long():
    history = told(*watch("a", 1000, (0, WELL), ended=True), *watch("b", NOW, (1222, STOPPED), (1450, WELL)))
    assert "Clients were not served for at least 3 min 48 s." in words(history.incidents[0])
    assert summarize_history(history).startswith("1 outage of at least 3 min 48 s.")


def test_the_wait_for_a_fence_is_an_outage_even_if_the_supervisor_saw_none():
    waited = Pause(1000.0, 1123.0, "a", PauseCause.FENCE, "a waited until b was off.", "one")
    assert outages(told(*watch("admin1", NOW, (0, WELL)), waited)) == [(1000, 1123)]
