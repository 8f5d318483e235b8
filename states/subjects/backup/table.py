"""The tables of a backup, of the rebuild from one, and of the restore of single files."""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum

from attrs import frozen

from states.model.state_enums import TransitionTrigger
from states.model.state_table import OnNodes, Row
from states.model.step_definition import job_step
from states.subjects.backup.record import JobOnNode
from states.subjects.backup.restore import RestoreTarget, is_restored

OPEN_REPOSITORY = job_step("open-repository")
TAKE_VIEW = job_step("take-snapshot-for-backup", rules=("backup-of-a-whole-copy",))
START_BACKUP = job_step("start-backup")
RUN_PROGRAM = job_step("run-backup-program")
REMOVE_VIEW = job_step("remove-snapshot-of-backup")
START_RESTORE = job_step("start-restore-of-backup", rules=("write-where-primary",))
KEEP_OVERWRITTEN = job_step("keep-files-before-backup-restore")
FETCH_AND_PLACE = job_step("restore-files-from-backup", rules=("write-where-primary",))


class BackupState(Enum):
    """How far a backup has come."""

    DUE = "Due"
    NEEDS_SNAPSHOT = "NeedsSnapshot"
    HAS_SNAPSHOT = "HasSnapshot"
    STORING = "Storing"  # the node goes on alone, and its guard removes the snapshot
    SNAPSHOT_UNUSED = "SnapshotUnused"
    DONE = "Done"


@frozen
class BackupKind:
    """`has_own_program`: the owner's program reads the snapshot, and not restic."""

    has_own_program: bool


class Rebuild(Enum):
    """How far the mounted file systems of a new pair have got their backup."""

    UNFILLED = "Unfilled"  # blank, or left by an interrupted restore
    FILLING = "Filling"
    RESTORED = "Restored"


class FileRestoreState(Enum):
    """What the restore of a file or folder needs next."""

    WOULD_OVERWRITE = "WouldOverwrite"  # only on a pair with versions
    READY = "Ready"
    RESTORED = "Restored"


F = FileRestoreState
B, US, AWAITED, ONE = BackupState, TransitionTrigger.US, TransitionTrigger.AWAITED, OnNodes.ONE

# fmt: off
BACKUP = (
    #   event              from               to                 by  step             on
    Row("open_repository", B.DUE,             B.NEEDS_SNAPSHOT,  US, OPEN_REPOSITORY, ONE, because="a backup is due", doing="opening the repository"),
    Row("take_snapshot",   B.NEEDS_SNAPSHOT,  B.HAS_SNAPSHOT,    US, TAKE_VIEW,       ONE, because="a backup needs files that do not change", doing="taking a snapshot"),
    Row("run_program",     B.HAS_SNAPSHOT,    B.SNAPSHOT_UNUSED, US, RUN_PROGRAM,     ONE, when=lambda kind: kind.has_own_program, because="the owner has named it", doing="running that program"),
    Row("store_files",     B.HAS_SNAPSHOT,    B.STORING,         US, START_BACKUP,    ONE, when=lambda kind: not kind.has_own_program, because="the snapshot is ready", doing="storing the files"),
    Row("remove_snapshot", B.SNAPSHOT_UNUSED, B.DONE,            US, REMOVE_VIEW,     ONE, because="it takes room", doing="removing the snapshot"),
)
REBUILD = (
    Row("start_restore",   Rebuild.UNFILLED,  Rebuild.FILLING,   US, START_RESTORE,   ONE, because="cluster.toml names a backup", doing="beginning the restore"),
    Row("restore_files",   Rebuild.FILLING,   Rebuild.RESTORED,  AWAITED, because="restic restores the files", doing="restoring the files"),
)
FILE_RESTORE = (
    Row("keep_overwritten", F.WOULD_OVERWRITE, F.READY,          US, KEEP_OVERWRITTEN, OnNodes.EACH, because="a version keeps what is overwritten", doing="keeping the present files in a version"),
    Row("fetch_and_place",  F.READY,           F.RESTORED,       US, FETCH_AND_PLACE,  ONE,          because="the owner has agreed", doing="fetching the files"),
)
# fmt: on

JOBS = {"backup": BACKUP, "rebuild": REBUILD, "backup-restore": FILE_RESTORE}


def rebuild_state(time: str, on_node: JobOnNode | None, targets: Sequence[RestoreTarget]) -> Rebuild:
    """Return the state of the rebuild from the backup of `time`. `on_node`: the backup or restore on a node."""
    if on_node is not None and on_node.restores and on_node.runs:
        return Rebuild.FILLING
    return Rebuild.RESTORED if is_restored(time, targets) else Rebuild.UNFILLED
