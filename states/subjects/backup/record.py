"""What the nodes keep about backups, and the job that runs on one. Times are seconds since the epoch."""

from __future__ import annotations

import json
from collections.abc import Iterable
from enum import Enum
from typing import Any

from attrs import asdict, frozen

FORMAT = 1


class Stage(Enum):
    """The parts of a job. The package `on_node` has the same words."""

    START = "start"
    SNAPSHOT = "snapshot"
    OPEN = "open"
    OWNER = "owner"  # whether the repository belongs to this pair
    BACKUP = "backup"
    SAMPLE = "sample"
    COMPARE = "compare"
    CHECK = "check"
    EXPIRE = "expire"
    RESTORE = "restore"


@frozen
class Failure:
    """A failure of a job or a call on a node. `code`: restic's exit code; 0 if something else has failed. `said`: lines
    without secrets."""

    at: float
    node: str
    stage: Stage
    code: int
    said: str

    @classmethod
    def from_json(cls, found: dict[str, Any]) -> Failure:
        """Build a failure from its JSON form. Raises ValueError, KeyError and TypeError."""
        stage = Stage(found["stage"])
        return cls(_seconds(found["at"]), str(found["node"]), stage, int(found["code"]), str(found["said"]))


@frozen
class LeftOutPath:
    """A file or folder that restic could not read. `path`: shortened in the middle. `why`: in the words of Linux."""

    path: str
    why: str


@frozen
class GoodBackup:
    """A backup that has succeeded. `at`: when its snapshot was taken. `read_files`: those that were new or changed.
    `left_out`: how many files and folders it lacks, and `examples`: the first of them."""

    at: float
    node: str
    files: int
    bytes: int
    read_files: int
    added_bytes: int
    left_out: int = 0
    examples: tuple[LeftOutPath, ...] = ()

    @classmethod
    def from_json(cls, found: dict[str, Any]) -> GoodBackup:
        """Build a backup from its JSON form. Raises ValueError, KeyError and TypeError."""
        files, size, read, added = (int(found[key]) for key in ("files", "bytes", "read_files", "added_bytes"))
        examples = tuple(LeftOutPath(str(one["path"]), str(one["why"])) for one in found.get("examples", ()))
        left_out = int(found.get("left_out", 0))
        return cls(_seconds(found["at"]), str(found["node"]), files, size, read, added, left_out, examples)


@frozen
class GoodTrial:
    """A trial restore that has succeeded. `files`: how many were restored and compared. `number`: counts the good
    trials, and chooses the part to read."""

    at: float
    node: str
    files: int
    number: int


@frozen
class BackupDisk:
    """One of the disks that take turns in a folder. `id`: of its repository. `at`: of its last backup."""

    id: str
    at: float


@frozen
class BackupRecord:
    """What each node stores about the pair's backups and trial restores. `serial` grows with each change, so that the
    newer of two records is known without a clock. `since`: when the pair got this repository. `started`: the last
    attempt. `skipped`: when a person last stopped a backup. A failure stays until the same work succeeds.
    `storing_on`: the node that has got the last attempt, until it has noted the result. `disks`: in the order of
    their first backups. `sheet`: a digest of the last sheet that was printed."""

    serial: int = 0
    repository: str = ""
    since: float = 0.0
    started: float = 0.0
    skipped: float = 0.0
    backup: GoodBackup | None = None
    backup_failure: Failure | None = None
    trial: GoodTrial | None = None
    trial_failure: Failure | None = None
    storing_on: str = ""
    expiry_failure: Failure | None = None
    disks: tuple[BackupDisk, ...] = ()
    sheet: str = ""

    def to_json(self) -> dict[str, Any]:
        """Return the record in the JSON form that `parse_record` reads."""
        plain = asdict(self, value_serializer=lambda _, __, one: one.value if isinstance(one, Stage) else one)
        return {"format": FORMAT, **plain}


def parse_record(text: str) -> BackupRecord:
    """Parse a node's backup record. A damaged record counts as none, so that a backup is due."""
    try:
        found = json.loads(text)
        backup, trial = found["backup"], found["trial"]
        return BackupRecord(
            int(found["serial"]),
            str(found["repository"]),
            _seconds(found["since"]),
            _seconds(found["started"]),
            _seconds(found["skipped"]),
            backup and GoodBackup.from_json(backup),
            found["backup_failure"] and Failure.from_json(found["backup_failure"]),
            trial and GoodTrial(_seconds(trial["at"]), str(trial["node"]), int(trial["files"]), int(trial["number"])),
            found["trial_failure"] and Failure.from_json(found["trial_failure"]),
            str(found.get("storing_on", "")),
            found.get("expiry_failure") and Failure.from_json(found["expiry_failure"]),
            tuple(BackupDisk(str(one["id"]), _seconds(one["at"])) for one in found.get("disks", ())),
            str(found.get("sheet", "")),
        )
    except (ValueError, KeyError, TypeError, OverflowError):
        return BackupRecord()


def _seconds(value: float) -> float:
    if not 0 <= value < 1e11:
        raise ValueError(value)
    return value


def newest_record(records: Iterable[BackupRecord], repository: str) -> BackupRecord:
    """Return the newest record. If it is about another repository, return an empty record with the same serial, because
    those backups say nothing about this repository."""
    newest = max(records, key=lambda one: (one.serial, one.started), default=BackupRecord())
    return newest if newest.repository == repository else BackupRecord(newest.serial, repository)


@frozen
class JobOnNode:
    """The last backup or restore on a node since its boot. `done`, `total`: bytes of its stage. `failure`: of a
    restore. `record`: with the result of a backup. `place`: where it goes."""

    node: str
    runs: bool
    restores: bool
    stage: Stage
    began: float
    done: int = 0
    total: int = 0
    seconds_left: float | None = None
    failure: Failure | None = None
    record: BackupRecord | None = None
    place: str = ""


def current_job(jobs: Iterable[JobOnNode], record: BackupRecord) -> JobOnNode | None:
    """Return the job that runs, or else a restore that has failed. A node shows its last job until it boots, but a
    later backup proves that the owner has given that restore up."""
    job = max(jobs, key=lambda one: (one.runs, one.began), default=None)
    if job is None or job.runs:
        return job
    is_given_up = record.backup is not None and record.backup.at > job.began
    return job if job.failure and not is_given_up else None


def parse_job(node: str, text: str, *, runs: bool) -> JobOnNode | None:
    """Parse the state file of a node's job. Return None if the text cannot be parsed."""
    try:
        found = json.loads(text)
        failure = found["failure"] and Failure.from_json(found["failure"])
        progress = int(found["done"]), int(found["total"]), found["seconds_left"]
        record = parse_record(json.dumps(found["record"])) if "record" in found else None
        restores = found["kind"] != "backup"
        stage, place = Stage(found["stage"]), str(found.get("place", ""))
        return JobOnNode(node, runs, restores, stage, found["began"], *progress, failure, record, place)
    except (ValueError, KeyError, TypeError):
        return None
