"""When a backup or a trial restore is due, and when it is overdue. Times are seconds since the epoch."""

from __future__ import annotations

from collections.abc import Collection

from attrs import evolve, frozen

from states.subjects.backup.causes import ENDED_EARLY, NODE_BOOTED, NODE_SILENT
from states.subjects.backup.record import BackupRecord, Failure, Stage

DAY_SECONDS = 86400
AFTER_FAILURE_SECONDS, AFTER_INTERRUPTION_SECONDS = 3600, 300
OVERDUE_SECONDS = 2 * DAY_SECONDS
CLOCK_SKEW_SECONDS = 3600
"""A record that is further in the future was written by a wrong clock."""
MOST_PARTS = 256
"""restic divides a repository into no more."""


@frozen
class BackupSchedule:
    """When backups and trial restores are due. `minutes`: of the day, at which a backup is to begin. `trial_percent`:
    of the repository, read in each trial. `expires`: old backups are deleted."""

    minutes: tuple[int, ...]
    trial_days: float
    trial_percent: float
    expires: bool = False

    def is_due(self, record: BackupRecord, now: float, second_of_day: int) -> bool:
        """Whether a backup is to start now. The first backup is due at once, and one that was missed as soon as
        possible."""
        if not self.minutes:
            return False
        since_its_time = min((second_of_day - 60 * minute) % DAY_SECONDS for minute in self.minutes)
        if min(_age(record.skipped, now), _age(record.backup.at if record.backup else 0, now)) <= since_its_time:
            return False
        if record.backup is not None and record.backup.at >= record.started:
            return True
        has_failed = record.backup_failure is not None and record.backup_failure.at >= record.started
        return _age(record.started, now) >= (AFTER_FAILURE_SECONDS if has_failed else AFTER_INTERRUPTION_SECONDS)

    def is_trial_due(self, record: BackupRecord, now: float) -> bool:
        """Whether a trial restore is to follow a backup that begins now. The trial is due a little early, so that the
        length of a backup does not push it back a day."""
        if record.trial_failure is not None:
            return True
        waited = _age(record.trial.at if record.trial else 0, now)
        return bool(self.trial_days) and waited >= (self.trial_days - 0.5) * DAY_SECONDS

    def part_to_read(self, record: BackupRecord) -> str:
        """Return the part of the repository that the next trial reads, as restic names it; "" for none. After a failed
        trial the same part is read again, so that the alarm stays true."""
        if not self.trial_percent:
            return ""
        parts = min(round(100 / self.trial_percent), MOST_PARTS)
        return f"{(record.trial.number if record.trial else 0) % parts + 1}/{parts}"

    def is_overdue(self, record: BackupRecord, now: float) -> bool:
        """Whether backups are scheduled, and none has succeeded for two days."""
        since = record.backup.at if record.backup else record.since
        return bool(self.minutes and since) and _age(since, now) > OVERDUE_SECONDS

    def is_trial_overdue(self, record: BackupRecord, now: float) -> bool:
        """Whether no trial has succeeded for two of its periods, and at least two days, although a backup has files."""
        since, limit = record.trial.at if record.trial else record.since, 2 * self.trial_days * DAY_SECONDS
        has_files = record.backup is not None and record.backup.files > 0
        return bool(self.minutes and limit) and has_files and _age(since, now) > max(limit, OVERDUE_SECONDS)


def _age(at: float, now: float) -> float:
    return now if at > now + CLOCK_SKEW_SECONDS else now - at


# Keeps the attempts of a backup apart, so that none is given the result of an earlier one.


def lost_attempt(record: BackupRecord, answering: Collection[str], with_job: Collection[str]) -> Failure | None:
    """Return what has become of the last attempt if it has no result, while no job runs. `with_job`: the nodes that
    have had a job since their boot."""
    node = record.storing_on
    if not node or record.skipped >= record.started:
        return None
    if node not in answering:
        code, said = NODE_SILENT, f"{node} had the snapshot, and does not answer"
    elif node not in with_job:
        code, said = NODE_BOOTED, f"{node} had the snapshot, and has booted since"
    else:
        code, said = ENDED_EARLY, "its process has ended without a result"
    return Failure(record.started, node, Stage.BACKUP, code, said)


def without_stale_failure(record: BackupRecord, lost: Failure | None) -> BackupRecord:
    """Replace an earlier failure by the lost attempt. A lost attempt alone is no failure, because it is soon repeated."""
    return evolve(record, backup_failure=lost) if lost and record.backup_failure else record


def changes_for_new_attempt(record: BackupRecord, now: float) -> dict[str, object]:
    """Return the changes of the record for an attempt that begins `now`. A result belongs to an attempt by its time, so
    one that a wrong clock has put into the future is moved back."""
    results = {"backup": record.backup, "backup_failure": record.backup_failure}
    moved = {key: evolve(one, at=now - 1) for key, one in results.items() if one is not None and one.at >= now}
    return {**results, **moved, "started": now, "since": record.since or now, "storing_on": ""}
