"""Alerts: each alarm once, again while it stays, once more when it has gone; whatever comes and goes in between."""

from __future__ import annotations

from collections.abc import Sequence

from attrs import evolve
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from states.health.problem_kinds import SPLIT_BRAIN, alarm_from_record, alarm_to_record
from states.model.problem import Problem, ProblemKind, Severity
from states.model.resync_estimate import format_time_left
from states.subjects.versions.problems import VERSIONS_LOST, GuardReport, reach_problem, version_problems
from states.watch.alert_schedule import (
    CLEAR_DELAY_SECONDS,
    ActiveAlarm,
    Alert,
    AlertPhase,
    merge_unsent_alerts,
    next_alert_time,
    update_alarms_and_alerts,
)
from tests.support.strategies import STEADY

SPLIT = Problem(SPLIT_BRAIN, "r0", "r0 is split")
AWAY = Problem(ProblemKind("node-away", Severity.WARNING), "linux-nas02", "linux-nas02 does not answer")


def told(
    steps: Sequence[tuple[float, tuple[Problem, ...]]], repeat: float = 0.0
) -> list[tuple[float, str, AlertPhase]]:
    standing: tuple[ActiveAlarm, ...] = ()
    said = []
    for now, alarms in steps:
        standing, alerts = update_alarms_and_alerts(standing, alarms, now, repeat)
        said += [(now, alert.alarm.code, alert.phase) for alert in alerts]
    return said


def test_an_alarm_is_told_once_and_cleared_once() -> None:
    steps = [(0.0, (SPLIT,)), (1.0, (SPLIT,)), (2.0, ()), (3.0, ()), (2.0 + CLEAR_DELAY_SECONDS, ()), (60.0, ())]
    assert told(steps) == [
        (0.0, "split-brain", AlertPhase.RAISED),
        (2.0 + CLEAR_DELAY_SECONDS, "split-brain", AlertPhase.CLEARED),
    ]


def test_a_clock_that_is_set_back_puts_no_end_off() -> None:
    back = 5000.0 - 3600
    steps = [(4990.0, (SPLIT,)), (5000.0, ()), (back, ()), (back + CLEAR_DELAY_SECONDS, ())]
    assert told(steps) == [
        (4990.0, "split-brain", AlertPhase.RAISED),
        (back + CLEAR_DELAY_SECONDS, "split-brain", AlertPhase.CLEARED),
    ]


def test_what_comes_and_goes_is_one_alarm() -> None:
    steps = [(second / 2, (AWAY,) if second % 2 else ()) for second in range(1, 100)]
    assert told(steps) == [(0.5, "node-away", AlertPhase.RAISED)]


def test_one_that_stays_is_told_again() -> None:
    steps = [(float(at), (SPLIT,)) for at in range(0, 250, 10)]
    assert told(steps, repeat=100.0) == [
        (0.0, "split-brain", AlertPhase.RAISED),
        (100.0, "split-brain", AlertPhase.REPEATED),
        (200.0, "split-brain", AlertPhase.REPEATED),
    ]


def test_one_that_gets_worse_is_told_at_once_and_one_that_gets_better_is_not() -> None:
    worse = evolve(AWAY, severity=Severity.CRITICAL)
    assert told([(0.0, (AWAY,)), (1.0, (worse,)), (2.0, (AWAY,))]) == [
        (0.0, "node-away", AlertPhase.RAISED),
        (1.0, "node-away", AlertPhase.RAISED),
    ]


def test_other_words_for_the_same_cause_are_no_news_and_the_end_has_the_last_ones() -> None:
    standing, _ = update_alarms_and_alerts((), (SPLIT,), 0.0)
    standing, alerts = update_alarms_and_alerts(standing, (evolve(SPLIT, what="r0 is split: 12 KiB on one side"),), 1.0)
    assert alerts == ()
    standing, _ = update_alarms_and_alerts(standing, (), 2.0)
    _, alerts = update_alarms_and_alerts(standing, (), 60.0)
    assert alerts == (Alert(evolve(SPLIT, what="r0 is split: 12 KiB on one side"), AlertPhase.CLEARED, 0.0, 60.0),)


def test_when_to_ask_again() -> None:
    standing, _ = update_alarms_and_alerts((), (SPLIT, AWAY), 0.0)
    assert next_alert_time(()) is None
    assert next_alert_time(standing) is None
    assert next_alert_time(standing, repeat=30.0) == 30.0
    standing, _ = update_alarms_and_alerts(standing, (SPLIT,), 10.0)
    assert next_alert_time(standing, repeat=30.0) == 10.0 + CLEAR_DELAY_SECONDS
    assert next_alert_time(standing, repeat=12.0) == 12.0


def test_news_that_never_got_out_is_told_as_news() -> None:
    raised = Alert(SPLIT, AlertPhase.RAISED, 0.0, 0.0)
    assert merge_unsent_alerts(raised, Alert(SPLIT, AlertPhase.REPEATED, 0.0, 9.0)) == Alert(
        SPLIT, AlertPhase.RAISED, 0.0, 9.0
    )
    assert merge_unsent_alerts(raised, Alert(SPLIT, AlertPhase.CLEARED, 0.0, 9.0)).phase is AlertPhase.CLEARED


@settings(STEADY, suppress_health_check=[HealthCheck.too_slow])  # the machine may be busy
@given(st.lists(st.tuples(st.integers(1, 20), st.booleans(), st.booleans()), min_size=1, max_size=40))
def test_of_every_alarm_raised_and_cleared_take_turns(steps: list[tuple[int, bool, bool]]) -> None:
    """And what is there is standing, what has been away for long is not."""
    standing: tuple[ActiveAlarm, ...] = ()
    open_: set[str] = set()
    now = 0.0
    for pause, split, away in steps:
        now += pause
        alarms = (SPLIT,) * split + (AWAY,) * away
        standing, alerts = update_alarms_and_alerts(standing, alarms, now)
        for alert in alerts:
            assert (alert.alarm.key in open_) is (alert.phase is not AlertPhase.RAISED)
            (open_.discard if alert.phase is AlertPhase.CLEARED else open_.add)(alert.alarm.key)
        assert {one.alarm.key for one in standing} == open_
        assert {alarm.key for alarm in alarms} <= open_
    standing, _ = update_alarms_and_alerts(
        update_alarms_and_alerts(standing, (), now + 1)[0], (), now + 1 + CLEAR_DELAY_SECONDS
    )
    assert standing == ()


def test_an_alert_that_has_become_untrue_is_corrected_once() -> None:
    before, after = (evolve(SPLIT, evidence=f"linux-nas01 changed {amount} KiB") for amount in (0, 442368))
    standing, _ = update_alarms_and_alerts((), (before,), 0.0)
    standing, alerts = update_alarms_and_alerts(standing, (after,), 1.0)
    assert (alerts, next_alert_time(standing)) == ((), 5.0)
    standing, (alert,) = update_alarms_and_alerts(standing, (after,), 5.0)
    assert (alert.phase, alert.corrected, alert.alarm, alert.since) == (AlertPhase.REPEATED, True, after, 0.0)
    assert next_alert_time(standing) is None


def test_an_alarm_that_changes_all_the_time_is_no_flood() -> None:
    growing = [(float(at), (evolve(SPLIT, evidence=f"changed {4096 + at} KiB within {at} s"),)) for at in range(3600)]
    assert len(told(growing)) == 1
    restless = [(float(at), (evolve(SPLIT, evidence=f"cause{at}"),)) for at in range(3600)]
    assert len(told(restless)) == 9


def test_an_alarm_that_only_grows_older_is_not_corrected() -> None:
    def aged(hours: int) -> tuple[Problem, ...]:
        now = 1e9 + 3600 * hours
        report = GuardReport("nas01", versions=(0,) * hours, lost_at=int(now))
        lost = (one for one in version_problems("r0", [report], now, 1) if one.kind is VERSIONS_LOST)
        old = evolve(SPLIT, what=f"the last backup is {format_time_left(3600 * hours)} old")
        return (*lost, old, evolve(AWAY, what=f"no version was taken for {hours} hours"))

    assert {at for at, _, _ in told([(3600.0 * hours, aged(hours)) for hours in range(3, 100)])} == {3 * 3600.0}


def test_the_owner_is_told_once_that_versions_give_way_each_hour_also_across_a_restart() -> None:
    def short(hours: int) -> tuple[Problem, ...]:
        gave_way = tuple((3600 * hour, 3600 * hour + 1) for hour in range(hours))
        return (reach_problem("r0", [GuardReport("nas01", gave_way=gave_way)], 3600.0 * hours, 1 << 30, str),)

    assert short(1) != short(2)
    assert len(told([(3600.0 * hours, short(hours)) for hours in range(1, 300)])) == 1
    stored = ActiveAlarm(alarm_from_record(alarm_to_record(short(1)[0])), 0.0, 0.0)
    assert update_alarms_and_alerts((stored,), short(2), 7200.0)[1] == ()


def test_reminders_and_corrections_go_on_after_the_clock_was_set_back() -> None:
    assert told([(1e9, (SPLIT,)), (0.0, (SPLIT,)), (60.0, (SPLIT,))], 60)[1:] == [
        (60.0, SPLIT.code, AlertPhase.REPEATED)
    ]
    other = (evolve(SPLIT, evidence="other"),)
    assert told([(1e9, (SPLIT,)), (0.0, other), (5.0, other)])[1:] == [(5.0, SPLIT.code, AlertPhase.REPEATED)]
