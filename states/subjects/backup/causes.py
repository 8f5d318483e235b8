"""Finds out why a job has failed. It reads restic's messages, because restic has exit codes for causes only from 0.17
on, and only for three."""

from __future__ import annotations

import re
from enum import Enum

from states.subjects.backup.record import Failure, Stage

NOT_FOUND, SOME_FILES_UNREAD = 127, 3
NODE_SILENT, NODE_BOOTED, ENDED_EARLY = 1001, 1002, 1003
"""Codes that no program can have, for an attempt without a result."""
BLANK_DISK = 1004
CACHE = "/var/cache/orchestrate"
SHOWN_CHARACTERS = 300


class BackupCause(Enum):
    """Why a job has failed. The value is the cause's name in JSON."""

    NOT_INSTALLED = "not-installed"
    NO_SNAPSHOT = "no-snapshot"
    OTHER_PAIR = "other-pair"
    UNREADABLE_FILES = "unreadable-files"
    DIFFERS = "differs"
    WRONG_PASSWORD = "wrong-password"  # noqa: S105 - the name of a cause
    LOCKED = "locked"
    UNREADABLE_LOCK = "unreadable-lock"
    NODE_FULL = "node-full"
    TARGET_FULL = "target-full"
    FULL = "full"
    LOGIN_REFUSED = "login-refused"
    UNREACHABLE = "unreachable"
    NO_SFTP_SESSION = "no-sftp-session"
    MISSING = "missing"
    BLANK_DISK = "blank-disk"
    DAMAGED = "damaged"
    NODE_SILENT = "node-silent"
    NODE_BOOTED = "node-booted"
    INTERRUPTED = "interrupted"
    UNKNOWN = "unknown"


SIGNS = {
    BackupCause.WRONG_PASSWORD: r"wrong password or no key found",
    BackupCause.LOCKED: r"repository is already locked",
    BackupCause.UNREADABLE_LOCK: r"invalid lock file|<lock/\w+>.*invalid data"
    r"|unable to create lock in backend: .*(nonce is invalid|ciphertext verification failed)",
    BackupCause.NODE_FULL: rf"({CACHE}.*|(/run/orchestrate|restic-temp-pack)\S*) no space left",
    BackupCause.FULL: r"no space left|insufficient storage|quota exceeded|cap exceeded|minimum free (disk|drive) threshold",
    BackupCause.LOGIN_REFUSED: r"401 unauthorized|403 forbidden|access denied|permission denied \(|host key verification"
    r"|access key id .* does not exist|signature we calculated|x509:",
    BackupCause.UNREACHABLE: r"connection (refused|reset|timed out|lost)|no route to host|network is unreachable|no such host"
    r"|could not resolve|i/o timeout|handshake timeout|no answer within|: 50[234] ",
    BackupCause.NO_SFTP_SESSION: r"unable to start the sftp session",  # restic sometimes loses the line in which ssh says why
    BackupCause.MISSING: r"(repository|config/?>|file|key|bucket) does not exist|no such (file or directory|device)",
    BackupCause.DAMAGED: r"ciphertext verification failed|is damaged|invalid data returned|not found in (the )?(index|repo)"
    r"|does not match id|hash does not match|repository contains errors",
}
"""The first one that fits counts. Case is ignored."""
RETRY, KILLED = re.compile(r"retrying after|operation successful after"), "restic was ended by signal"
EMPTY_WORDS = re.compile(
    r"Is there a repository at the following location\?\n.*|(Fatal: )?There were \d+ errors"
    r"|\nunable to create lock in backend$"
)
"""restic's last lines, which follow the one with the cause."""
BY_CODE = {
    NOT_FOUND: BackupCause.NOT_INSTALLED,
    NODE_SILENT: BackupCause.NODE_SILENT,
    NODE_BOOTED: BackupCause.NODE_BOOTED,
    ENDED_EARLY: BackupCause.INTERRUPTED,
    BLANK_DISK: BackupCause.BLANK_DISK,
}
BY_STAGE = {
    Stage.SNAPSHOT: BackupCause.NO_SNAPSHOT,
    Stage.OWNER: BackupCause.OTHER_PAIR,
    Stage.COMPARE: BackupCause.DIFFERS,
}
READING_STAGES = (Stage.SAMPLE, Stage.CHECK, Stage.EXPIRE, Stage.RESTORE)


def diagnose(failure: Failure) -> tuple[BackupCause, str]:
    """Return the cause of a failure, and the line of output that shows it. A long line is cut in the middle, because
    its reason is at the end."""
    cause, line = _cause_and_line(failure)
    half = SHOWN_CHARACTERS // 2
    return cause, line if len(line) <= SHOWN_CHARACTERS else f"{line[: half - 3]}...{line[-half:]}"


def _cause_and_line(failure: Failure) -> tuple[BackupCause, str]:
    lines = failure.said.splitlines() or [f"exit {failure.code}"]
    if failure.code in BY_CODE:
        return BY_CODE[failure.code], lines[-1]
    if failure.stage in BY_STAGE:
        return BY_STAGE[failure.stage], lines[0]
    retries = [one for one in lines if RETRY.search(one)]
    telling = [one for one in EMPTY_WORDS.sub("", failure.said).splitlines() if one.strip()] or lines
    if (failure.stage, failure.code) == (Stage.BACKUP, SOME_FILES_UNREAD):
        return BackupCause.UNREADABLE_FILES, next((one for one in telling if one[0] == "/"), telling[-1])
    if KILLED in lines[-1]:
        return BackupCause.UNKNOWN, lines[-1]
    # A job of days survives many errors that it retries. They count first only if it was ended in the middle of them.
    others = [one for one in lines if one not in retries]
    for candidates in (lines,) if failure.code < 0 or lines[-1] in retries else (others, retries):
        for shown, sign in SIGNS.items():
            line = next((one for one in candidates if re.search(sign, one, re.IGNORECASE)), None)
            if line is not None and (cause := _cause_behind(shown, failure)) is not None:
                return cause, line
    return BackupCause.UNKNOWN, telling[-1]


def _cause_behind(shown: BackupCause, failure: Failure) -> BackupCause | None:
    """What the sign of `shown` means in this failure. None if it means nothing there."""
    if shown is BackupCause.FULL and failure.stage is Stage.RESTORE:  # a restore writes nothing into the repository
        return BackupCause.TARGET_FULL
    if not failure.code:  # SSH and the node's Python use restic's words, but not about the repository
        return BackupCause.NODE_FULL if shown in (BackupCause.NODE_FULL, BackupCause.FULL) else None
    if shown is BackupCause.MISSING and failure.stage is not Stage.OPEN:
        return BackupCause.DAMAGED if failure.stage in READING_STAGES else None
    return shown
