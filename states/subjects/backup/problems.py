"""The alarms about backups, trial restores, and a restore that has not ended."""

from __future__ import annotations

from collections.abc import Iterator

from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice, ManualTask, ManualTaskKind, orchestrate_command
from states.model.resync_estimate import format_time_left
from states.model.size_format import format_size
from states.subjects.backup.causes import CACHE, BackupCause, diagnose
from states.subjects.backup.place import place_option, section_of_place
from states.subjects.backup.record import BackupRecord, Failure, GoodBackup, JobOnNode, Stage
from states.subjects.backup.schedule import BackupSchedule

BACKUP_FAILED = ProblemKind("backup-failed", Severity.WARNING, is_private=True)
BACKUP_OLD = ProblemKind("backup-old", Severity.WARNING)
BACKUP_LACKS_FILES = ProblemKind("backup-lacks-files", Severity.WARNING, is_private=True)
TRIAL_FAILED = ProblemKind("trial-restore-failed", Severity.WARNING, is_private=True)
TRIAL_OLD = ProblemKind("trial-restore-old", Severity.WARNING)
EXPIRY_FAILED = ProblemKind("backup-expiry-failed", Severity.WARNING, is_private=True)
NO_SHEET = ProblemKind("no-backup-sheet", Severity.WARNING)
RESTORE_UNFINISHED = ProblemKind("restore-unfinished", Severity.CRITICAL, comes_first=True, is_private=True)
ALARM_KINDS = (
    BACKUP_FAILED,
    BACKUP_OLD,
    BACKUP_LACKS_FILES,
    TRIAL_FAILED,
    TRIAL_OLD,
    EXPIRY_FAILED,
    NO_SHEET,
    RESTORE_UNFINISHED,
)
PAUSED = (
    "Scheduled backups are paused until you have decided about the ransomware, so that the good ones are not pushed out"
)
DECIDE = Advice("to decide", orchestrate_command("ransomware"))
TASK_BY_REASON = {
    "file name too long": "move the innermost folders higher up, or delete them. Linux allows a path 4,095 bytes",
    "input/output error": "look for errors of the disk in `dmesg` on {node}",
}

EXPLANATIONS = {
    BackupCause.NOT_INSTALLED: ("{node} lacks a program", "install restic and python3 on both nodes"),
    BackupCause.NO_SNAPSHOT: ("the files had no usable snapshot", "follow the quoted message"),
    BackupCause.OTHER_PAIR: (
        "the repository has the backups of another pair",
        "write a new `repository` into [backup]. If you want those files back, read `orchestrate explain fire` instead",
    ),
    BackupCause.UNREADABLE_FILES: (
        "restic cannot read some files",
        "correct what the quoted message names. After an input/output error, read `dmesg` on {node}",
    ),
    BackupCause.DIFFERS: ("a restored file differs from its original", "check the memory and the root disk of {node}"),
    BackupCause.WRONG_PASSWORD: ("the repository has another password", "correct `password` in [backup]"),
    BackupCause.LOCKED: (
        "the repository is locked",
        "wait until the other restic has ended. A lock that it has left is removed after 30 minutes",
    ),
    BackupCause.UNREADABLE_LOCK: (
        "a lock in the repository cannot be read",
        "if no other restic is using the repository, run `restic unlock --remove-all` on it",
    ),
    BackupCause.NODE_FULL: ("the root disk of {node} is full", f"make room for {CACHE} on {{node}}"),
    BackupCause.TARGET_FULL: (
        "the files do not fit on the volume",
        "enlarge it, as `orchestrate explain growing` says",
    ),
    BackupCause.FULL: (
        "the repository is full",
        "give it more room, or set a lower `keep_days` in [backup], so that the next attempt deletes old backups",
    ),
    BackupCause.LOGIN_REFUSED: (
        "the login to the repository has failed",
        "check the login in [backup], and that {node} trusts the server's key or certificate",
    ),
    BackupCause.UNREACHABLE: ("{node} cannot reach the repository", "check its server, and the network between them"),
    BackupCause.NO_SFTP_SESSION: (
        "{node} gets no SFTP session",
        "as root on {node}, connect with `sftp`, which prints the reason. `orchestrate explain sftp` says how",
    ),
    BackupCause.MISSING: ("{node} finds no repository there", "mount its disk, or correct `repository` in [backup]"),
    BackupCause.BLANK_DISK: (
        "{node} has a disk mounted there that has no backups",
        "mount the right disk, or set this one up by adding `--new-disk` to `orchestrate backups now`",
    ),
    BackupCause.DAMAGED: (
        "the repository is damaged",
        "run `restic check --read-data` on it and follow its advice, or write a new `repository` into [backup]",
    ),
    BackupCause.NODE_SILENT: (
        "{node} has stopped answering during it",
        "see whether {node} is off with `orchestrate status`",
    ),
    BackupCause.NODE_BOOTED: ("{node} went off during it", "see why with `orchestrate history`"),
    BackupCause.INTERRUPTED: ("it was interrupted on {node}", "read `journalctl -u 'orchestrate-backup-*'` on {node}"),
    BackupCause.UNKNOWN: ("of an error on {node}", "correct what the quoted message names"),
}
"""What follows "because", and what a person has to do."""
ACTIVITIES = {
    Stage.BACKUP: "backs up",
    Stage.SAMPLE: "tries a restore",
    Stage.COMPARE: "tries a restore",
    Stage.CHECK: "checks the repository",
    Stage.EXPIRE: "deletes old backups",
    Stage.RESTORE: "restores the files",
}


def back_up_now(place: str) -> tuple[str, ...]:
    """The command that makes a backup to that place."""
    return orchestrate_command("backups", "now", *place_option(place))


def explain_cause(cause: BackupCause, node: str, place: str) -> tuple[str, ...]:
    """Return what follows "because", and what a person has to do."""
    now, heading = " ".join(back_up_now(place)), f"[{section_of_place(place)}]"
    texts = (words.format(node=node).replace("[backup]", heading) for words in EXPLANATIONS[cause])
    return tuple(one.replace("orchestrate backups now", now) for one in texts)


def explain_failure(kind: ProblemKind, work: str, failure: Failure, then: tuple[str, ...], place: str = "") -> Problem:
    """Turn a failure into a problem with its cause and advice. `work`: what has failed, as the subject of a sentence.
    `then`: the command that repeats the work."""
    cause, seen = diagnose(failure)
    because, task = explain_cause(cause, failure.node, place)
    advice = Advice(command=then, first=ManualTask(ManualTaskKind.REPAIR_NODE, task, failure.node))
    return Problem(
        kind, section_of_place(place), f"{work} has failed, because {because}", seen, advice, cause=cause.value
    )


def describe_job(job: JobOnNode) -> str:
    """Describe a job's progress, such as "nas02 backs up: 40 % of 2.0 TiB, 3 h left"."""
    share = f": {min(100 * job.done // job.total, 99)} % of {format_size(job.total / 1024)}" if job.total else ""
    left = f", {format_time_left(job.seconds_left)} left" if job.seconds_left else ""
    place = f" ({job.place})" if job.place else ""
    return f"{job.node} {ACTIVITIES.get(job.stage, 'opens the repository')}{place}{share}{left}"


def left_out_problem(backup: GoodBackup, place: str = "") -> Problem:
    """Return the problem for a backup that lacks files. Only its evidence has their names."""
    things = "1 file or folder" if backup.left_out == 1 else f"{backup.left_out} files or folders"
    named = [f"{one.path}: {one.why or 'restic names no cause'}" for one in backup.examples]
    seen = "; ".join(one if one.isprintable() else ascii(one) for one in named)
    task = next((TASK_BY_REASON[one.why] for one in backup.examples[:1] if one.why in TASK_BY_REASON), "")
    words = task.format(node=backup.node) or "correct what the quoted message names"
    advice = Advice(command=back_up_now(place), first=ManualTask(ManualTaskKind.REPAIR_NODE, words, backup.node))
    return Problem(
        BACKUP_LACKS_FILES, section_of_place(place), f"the last backup has everything but {things}", seen, advice
    )


def backup_problems(
    schedule: BackupSchedule,
    record: BackupRecord,
    job: JobOnNode | None,
    now: float,
    *,
    is_watched: bool,
    is_paused: bool = False,
    place: str = "",
) -> Iterator[Problem]:
    """Yield the problems with backups, trial restores and an unfinished restore. `job`: one that runs, or else a
    restore that has failed. `is_watched`: a supervisor starts the backups. `is_paused`: it does not, because of ransomware."""
    subject, again = section_of_place(place), back_up_now(place)
    if job is not None and job.restores:
        yield from () if place else (restore_problem(job),)
        return
    if record.backup_failure is not None:
        yield explain_failure(BACKUP_FAILED, "the last backup", record.backup_failure, again, place)
    if record.backup is not None and record.backup.left_out:
        yield left_out_problem(record.backup, place)
    if record.trial_failure is not None:
        yield explain_failure(TRIAL_FAILED, "the trial restore from the backup", record.trial_failure, again, place)
    if record.expiry_failure is not None and schedule.expires:
        yield explain_failure(EXPIRY_FAILED, "the deletion of old backups", record.expiry_failure, again, place)
    if schedule.is_overdue(record, now) or not (is_watched or record.backup or record.backup_failure or job):
        age = format_time_left(abs(now - record.backup.at)) if record.backup else ""
        what = f"the last backup is {age} old" if age else "the files have no backup yet"
        why = (PAUSED, DECIDE) if is_paused and not job else _why_overdue(record, job, again)
        yield Problem(BACKUP_OLD, subject, what, *why)
    elif schedule.is_trial_overdue(record, now) and record.trial_failure is None:
        what = f"a restore from the backup is not tried as often as trial_days = {schedule.trial_days:g} asks"
        advice = Advice("to try one now", (*again, "--trial"))
        yield Problem(TRIAL_OLD, subject, what, describe_job(job) if job else "each trial was interrupted", advice)


def sheet_problems(record: BackupRecord, digest: str, place: str) -> Iterator[Problem]:
    """Yield a problem if there is a backup, and its password may be nowhere but in this building."""
    if record.backup is not None and record.sheet != digest:
        yield Problem(
            NO_SHEET,
            section_of_place(place),
            "after a fire, nobody could open the backup without its password",
            "no sheet with the present password was printed",
            Advice(
                "to print it, so that you can keep it elsewhere",
                orchestrate_command("backups", "sheet", *place_option(place)),
            ),
        )


def _why_overdue(record: BackupRecord, job: JobOnNode | None, again: tuple[str, ...]) -> tuple[str, Advice]:
    if job is not None:
        return describe_job(job), Advice("to follow it", again)
    idle = "none was started, or each was interrupted. A supervisor starts them while files are served, but not in maintenance"
    return "the last attempt has failed" if record.backup_failure else idle, Advice("to back up now", again)


def restore_problem(job: JobOnNode) -> Problem:
    """Return the problem for a restore that runs or has failed."""
    if job.failure is not None:
        return explain_failure(RESTORE_UNFINISHED, "the restore of the backup", job.failure, UP)
    what = "no files are served until the backup is restored"
    return Problem(
        RESTORE_UNFINISHED, section_of_place(""), what, describe_job(job), Advice("to follow it, and then serve", UP)
    )
