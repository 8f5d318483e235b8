"""When a verify is due."""

from __future__ import annotations

import json

import pytest
from attrs import asdict, evolve

from orchestrator.config.supervise import SuperviseSection, supervise_problems
from states.model.verify_record import VerifyRecord, VerifyResult, parse_verify_record
from states.subjects.verify.schedule import DAY_SECONDS, VerifySchedule

BEGIN = 20000 * DAY_SECONDS


def done_at(at: float) -> VerifyRecord:
    return VerifyRecord(3, BEGIN, at, "", VerifyResult("r0", at + 600, "b", 0, "9"), at)


@pytest.mark.parametrize("days", [1, 7])
def test_it_keeps_its_day_and_its_hours(days: int) -> None:
    """The first one starts in the last minute of the hours, which pass midnight."""
    section = SuperviseSection(verify_days=days, verify_hours="23:00-1:00")
    schedule, record, starts = VerifySchedule(days, section.verify_window), VerifyRecord(), []
    for minute in range(59, 30 * 1440, 7):
        if schedule.is_due(record, BEGIN + 60 * minute, minute % 1440):
            record = done_at(BEGIN + 60 * minute)
            starts.append(minute)
    assert [(minute + 60) // 1440 for minute in starts] == list(range(0, 31, days))
    assert all((minute + 60) % 1440 < 120 for minute in starts)


def test_one_that_broke_off_is_tried_again_after_an_hour() -> None:
    record = evolve(done_at(BEGIN), started=BEGIN + 8 * DAY_SECONDS)
    assert [VerifySchedule(7).is_due(record, record.started + later, 0) for later in (3000, 3700)] == [False, True]
    assert not VerifySchedule(7).is_due(evolve(record, running_on="b"), record.started + 3700, 0)


def test_the_default_schedule_starts_no_verify_right_after_an_up() -> None:
    schedule, begun = VerifySchedule(30, waits_first=True), VerifyRecord(since=BEGIN)
    assert not schedule.is_due(VerifyRecord(), BEGIN, 0)
    assert [schedule.is_due(begun, BEGIN + days * DAY_SECONDS, 0) for days in (29, 30)] == [False, True]


def test_a_clock_that_was_far_ahead_does_not_end_the_schedule() -> None:
    assert VerifySchedule(7).is_due(done_at(BEGIN + 400 * DAY_SECONDS), BEGIN, 0)


@pytest.mark.parametrize("record", [done_at(BEGIN), VerifyRecord(since=BEGIN)])
def test_overdue_after_two_periods(record: VerifyRecord) -> None:
    assert [VerifySchedule(7).is_overdue(record, BEGIN + days * DAY_SECONDS) for days in (13, 15)] == [False, True]
    assert not VerifySchedule(0).is_overdue(record, BEGIN + 99 * DAY_SECONDS)


def test_a_damaged_record_counts_as_none() -> None:
    text = json.dumps(asdict(done_at(BEGIN)))
    assert parse_verify_record("r0", text) == done_at(BEGIN)
    for damaged in ("", "[]", "null", text[:-9], text.replace(str(BEGIN), "NaN"), text.replace(str(BEGIN), '"x"')):
        assert parse_verify_record("r0", damaged) == VerifyRecord()


@pytest.mark.parametrize(
    ("days", "hours", "key"),
    [
        (0, "1:00-2:00", "days"),
        (7, "night", "hours"),
        (7, "1:00-01:00", "hours"),
    ],
)
def test_mistakes(days: float, hours: str, key: str) -> None:
    (problem,) = supervise_problems(SuperviseSection(verify_days=days, verify_hours=hours), (), ())
    assert problem.startswith(f"supervise.verify_{key}: ")
