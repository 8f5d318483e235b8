"""Keeps the attempts of a backup apart, so that none is given the result of an earlier one."""

from __future__ import annotations

from collections.abc import Collection

from attrs import evolve

from states.subjects.backup.causes import ENDED_EARLY, NODE_BOOTED, NODE_SILENT
from states.subjects.backup.record import BackupRecord, Failure, Stage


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
