"""When a backup is due, why one has failed, and what may be restored."""

from __future__ import annotations

import json

import pytest
from attrs import evolve

from orchestrator.subjects.snapshots.view import _freeze_limit_and_advice
from states.subjects.backup.causes import BackupCause, diagnose
from states.subjects.backup.problems import EXPLANATIONS, backup_problems
from states.subjects.backup.record import (
    BackupRecord,
    Failure,
    GoodBackup,
    GoodTrial,
    JobOnNode,
    Stage,
    current_job,
    newest_record,
    parse_record,
)
from states.subjects.backup.restore import (
    RestoreTarget,
    StoredBackup,
    is_restored,
    refuse_restore,
    refuse_unfit_targets,
    shrinking_warning,
)
from states.subjects.backup.schedule import BackupSchedule, changes_for_new_attempt, lost_attempt, without_stale_failure

HOUR, DAY = 3600, 86400
MIDNIGHT = 20000 * DAY
NIGHTLY = BackupSchedule((22 * 60,), 7, 2)
LAST_NIGHT = MIDNIGHT - 2 * HOUR
GOOD = BackupRecord(
    4, "/b", 1, LAST_NIGHT, 0, GoodBackup(LAST_NIGHT + 9, "n2", 5, 6, 7, 8), trial=GoodTrial(LAST_NIGHT, "n2", 3, 50)
)


def failure(stage=Stage.BACKUP, said="", code=1, at=MIDNIGHT):
    return Failure(at, "n2", stage, code, said)


def due_hours(record, schedule=NIGHTLY):
    return [hour for hour in range(24) if schedule.is_due(record, MIDNIGHT + hour * HOUR, hour * HOUR)]


def test_a_backup_is_due_at_its_time_and_until_it_is_made():
    assert due_hours(GOOD) == [22, 23]
    assert due_hours(GOOD, evolve(NIGHTLY, minutes=(12 * 60, 22 * 60)))[0] == 12
    assert due_hours(BackupRecord())[0] == 0
    assert due_hours(BackupRecord(), evolve(NIGHTLY, minutes=())) == []


def test_a_failure_is_repeated_after_an_hour_an_interruption_sooner_and_a_stop_not_before_the_next_time():
    begun = BackupRecord(started=MIDNIGHT - 600)
    assert due_hours(begun)[0] == 0
    assert due_hours(evolve(begun, started=MIDNIGHT - 60))[0] == 1
    assert due_hours(evolve(begun, backup_failure=failure()))[0] == 1
    assert due_hours(evolve(begun, skipped=MIDNIGHT))[0] == 22


def test_a_record_from_a_wrong_clock_holds_no_backup_back():
    future = MIDNIGHT + 400 * DAY
    assert due_hours(evolve(GOOD, started=future, skipped=future, backup=evolve(GOOD.backup, at=future)))[0] == 0


def test_a_failed_trial_is_repeated_with_the_same_part():
    assert [NIGHTLY.is_trial_due(GOOD, LAST_NIGHT + days * DAY) for days in (6, 6.9)] == [False, True]
    failed = evolve(GOOD, trial_failure=failure())
    assert NIGHTLY.is_trial_due(failed, MIDNIGHT)
    assert NIGHTLY.part_to_read(failed) == NIGHTLY.part_to_read(GOOD) == "1/50"
    assert evolve(NIGHTLY, trial_percent=0.01).part_to_read(GOOD) == "51/256"


def test_what_is_old_is_an_alarm_with_the_progress_of_the_job():
    def alarms(record, days, job=None):
        return list(backup_problems(NIGHTLY, record, job, LAST_NIGHT + days * DAY, is_watched=True))

    assert alarms(GOOD, 1.9) == []
    (old,) = alarms(GOOD, 3, JobOnNode("n2", True, False, Stage.BACKUP, 0, 1 << 39, 1 << 40, 7200))
    assert (old.code, old.evidence) == ("backup-old", "n2 backs up: 50 % of 1.0 TiB, 2 h left")
    untried = evolve(GOOD, trial=evolve(GOOD.trial, at=LAST_NIGHT - 14 * DAY))
    assert [one.code for one in alarms(untried, 1)] == ["trial-restore-old"]


def test_a_record_is_read_as_it_was_written_and_counts_only_for_its_repository():
    record = evolve(GOOD, backup_failure=failure(said="two\nlines"))
    assert parse_record(json.dumps(record.to_json())) == record
    for damaged in ("", "[]", json.dumps(record.to_json() | {"since": float("nan")}), '{"backup": 1}'):
        assert parse_record(damaged) == BackupRecord()
    assert newest_record([GOOD, evolve(record, serial=5)], "/b").backup_failure
    assert newest_record([GOOD], "/other") == BackupRecord(4, "/other")


@pytest.mark.parametrize(
    ("found", "cause"),
    [
        (failure(said="write /var/cache/orchestrate/restic/ab/tmp-1: no space left on device"), BackupCause.NODE_FULL),
        (failure(said="write /mnt/backups/data/ab/tmp-1: no space left on device"), BackupCause.FULL),
        (
            failure(Stage.OPEN, "subprocess ssh: Host key verification failed.\nunable to start the sftp session"),
            BackupCause.LOGIN_REFUSED,
        ),
        (failure(said="/files/quota exceeded.txt: input/output error", code=3), BackupCause.UNREADABLE_FILES),
        (
            failure(Stage.CHECK, "dial tcp: connection refused\nFatal: repository contains errors"),
            BackupCause.UNREACHABLE,
        ),
        (failure(Stage.CHECK, "pack ab: <data/ab> file does not exist"), BackupCause.DAMAGED),
        (
            failure(Stage.SAMPLE, "write /var/cache/orchestrate/trial/a b: no space left on device"),
            BackupCause.NODE_FULL,
        ),
        (failure(said="write /tmp/restic-temp-pack-1: no space left on device"), BackupCause.NODE_FULL),
        (failure(Stage.START, "OSError: [Errno 28] No space left on device", 0), BackupCause.NODE_FULL),
        (failure(Stage.RESTORE, "write /srv/files/a: no space left on device"), BackupCause.TARGET_FULL),
        (failure(Stage.START, "unreachable: n2 (root@192.0.2.12:22): No route to host", 0), BackupCause.UNKNOWN),
        (failure(Stage.OPEN, "unable to start the sftp session, error: unexpected EOF"), BackupCause.NO_SFTP_SESSION),
        (
            failure(said="Fatal: invalid lock file: LoadRaw(<lock/aaaaaaaaaa>): invalid data returned"),
            BackupCause.UNREADABLE_LOCK,
        ),
        (failure(said="unable to create lock in backend: nonce is invalid"), BackupCause.UNREADABLE_LOCK),
        (failure(Stage.START, "python3: not found", 127), BackupCause.NOT_INSTALLED),
        (failure(Stage.START, "FileNotFoundError: No such file or directory", 0), BackupCause.UNKNOWN),
    ],
)
def test_causes_that_look_alike(found, cause):
    assert diagnose(found)[0] is cause


def test_a_long_line_keeps_its_reason():
    assert diagnose(failure(said=f"/files{'/deep' * 900}: input/output error", code=3))[1].endswith("output error")


def test_an_attempt_without_a_result_names_its_node_in_place_of_an_earlier_failure():
    record = evolve(GOOD, started=MIDNIGHT + 9, storing_on="n2", backup_failure=failure(said="connection refused"))
    losses = [lost_attempt(record, *seen) for seen in ((["n1"], []), (["n2"], []), (["n2"], ["n2"]))]
    shown = [diagnose(without_stale_failure(record, one).backup_failure)[0] for one in losses]
    assert shown == [BackupCause.NODE_SILENT, BackupCause.NODE_BOOTED, BackupCause.INTERRUPTED]
    assert without_stale_failure(GOOD, losses[0]) == GOOD
    assert lost_attempt(evolve(record, skipped=MIDNIGHT + 10), ["n2"], ["n2"]) is None


def test_a_result_from_a_wrong_clock_does_not_pass_for_that_of_a_new_attempt():
    future = MIDNIGHT + 400 * DAY
    record = evolve(GOOD, backup=evolve(GOOD.backup, at=future), backup_failure=failure(at=future))
    begun = evolve(record, **changes_for_new_attempt(record, MIDNIGHT))
    assert max(begun.backup.at, begun.backup_failure.at) < begun.started


def test_each_cause_is_explained():
    assert set(EXPLANATIONS) == set(BackupCause)


def test_only_a_blank_file_system_or_an_unfinished_restore_is_overwritten():
    blank = RestoreTarget("files", 1000, False, "", "")
    unfinished, done = evolve(blank, is_used=True, restoring="T1"), evolve(blank, is_used=True, restored="T1")
    assert [refuse_restore("T2", [one], is_served=False) is None for one in (blank, unfinished, done)] == [
        True,
        True,
        False,
    ]
    assert refuse_restore("T1", [blank], is_served=True)
    assert refuse_restore("T1", [done, unfinished], is_served=False)
    assert not refuse_restore("T1", [done, evolve(done, restoring="T1")], is_served=False)
    assert [is_restored("T1", one) for one in ([done], [done, blank], [done, unfinished], [blank])] == [
        True,
        True,
        False,
        False,
    ]


def test_a_failed_restore_holds_the_backups_back_only_until_one_is_made():
    failed = JobOnNode("n1", False, True, Stage.RESTORE, LAST_NIGHT - HOUR, failure=failure())
    assert current_job([failed], BackupRecord()) is failed
    assert current_job([failed], GOOD) is None
    assert current_job([evolve(failed, began=MIDNIGHT)], GOOD)


def test_a_backup_needs_each_of_its_file_systems_and_their_room():
    backup = StoredBackup("T3", "nas", 10, {"files": 1000})
    assert [refuse_unfit_targets(backup, one) is None for one in ({"files": 1000}, {"files": 999}, {})] == [
        True,
        False,
        False,
    ]
    assert "T1 has 21" in shrinking_warning([evolve(backup, time="T1", files=21), backup], backup)
    assert not shrinking_warning([evolve(backup, time="T1", files=20), backup], backup)


def test_only_a_command_that_has_the_option_is_advised_to_freeze_longer():
    assert _freeze_limit_and_advice(10) == (10, "type the same again, or with --freeze 20")
    limit, advice = _freeze_limit_and_advice(None)
    assert (limit, "--" in advice) == (20, False)
