"""A long job, as its record on the nodes describes it.

A job holds no lease between its steps, because a take-over must never wait for it. Its record keeps other commands away.
"""

from __future__ import annotations

from enum import Enum

from attrs import frozen

ROLLING_RECORD = "rolling"
NIGHTLY_SUFFIX = "-nightly"
"""Ends the holder of an update that a supervisor has begun."""


class JobKind(Enum):
    """The value stands in the records on the nodes. `words`: the job's name in a sentence. `command`: begins such a job,
    and also finishes an interrupted one."""

    words: str
    command: tuple[str, ...]

    UPDATE = "update", "the update", "update"
    RESTART = "restart", "the rolling restart", "restart --rolling"
    CONVERSION = "conversion", "the conversion", "up --convert-volumes"
    UPGRADE = "upgrade", "the upgrade to DRBD 9", "up"
    POOL = "pool", "the rebuild of a thin pool", "rebuild-pool"
    DISKS = "disks", "the work on the disks", "up"
    DRILL = "drill", "the drill", "drill"
    BACKUP = "backup", "the backup", "backups now"
    OWN_BACKUP = "own-backup", "the backup with your own program", "backup"
    REBUILD = "rebuild", "the rebuild from a backup", "up"
    VERSION = "version", "the job that takes a version", "versions take"
    RESTORE = "restore", "the restore from a version", "versions restore"
    UNDO_DAMAGE = "undo-damage", "the restore after ransomware", "ransomware restore"
    BACKUP_RESTORE = "backup-restore", "the restore from a backup", "backups restore"
    FSCK = "fsck", "the check of the file system", "fsck"
    FSCK_REPAIR = "fsck-repair", "the repair of the file system", "fsck --repair"
    MOVE_IN = "move-in", "the copy from an old server", "move-in"
    QUOTAS = "quotas", "the count of the files for their quotas", "up"
    PUT_BACK = "put-back", "the job that puts saved files back", "splitbrain put-back"

    def __new__(cls, value: str, words: str = "", command: str = "") -> JobKind:
        """Make a member from its row above."""
        kind = object.__new__(cls)
        kind._value_, kind.words, kind.command = value, words, tuple(command.split())
        return kind


ROLLING_KINDS = frozenset({JobKind.UPDATE, JobKind.RESTART, JobKind.CONVERSION, JobKind.UPGRADE, JobKind.POOL})
"""They stop one node after the other, and share a table and a record."""
RESTORING_KINDS = frozenset({JobKind.RESTORE, JobKind.BACKUP_RESTORE, JobKind.PUT_BACK})
"""Only their record shows that files are still missing or half written, so no other command ends it in passing."""


@frozen
class Job:
    """`holder`: the process that carries the job out, named as for a lease. `by`: USER@HOST. `since`: seconds since the
    epoch. `node`: where it works now. `stage`: the row of its table that it has last begun, and `doing`: the same in
    words, to follow "NODE is"."""

    kind: JobKind
    holder: str
    by: str
    since: int
    node: str
    stage: str = ""
    doing: str = "getting ready"
    nodes: tuple[str, ...] = ()  # that get a turn each, in their order
    boot_id: str = ""  # of `node`, before the job rebooted or crashed it
    arguments: tuple[str, ...] = ()  # of the command that finishes it
    resource: str = ""  # if each resource can have such a job at the same time
    services: tuple[str, ...] = ()  # that it has to move back
    is_left_to_node: bool = False  # it ends with its program on the node, and needs its holder no more
    earlier: tuple[Job, ...] = ()  # unfinished restores whose record it has taken, the oldest first

    def option(self, name: str) -> str:
        """Return the value of an option among the arguments; "" if it is not there."""
        return self.arguments[self.arguments.index(name) + 1] if name in self.arguments[:-1] else ""

    @property
    def target(self) -> str:
        """The path that a restore writes to, or the archive that is put back."""
        return self.option("--to") or "".join(self.arguments[:1])

    @property
    def record_name(self) -> str:
        """Jobs with the same record never run at the same time."""
        return ROLLING_RECORD if self.kind in ROLLING_KINDS else f"{self.kind.value}.{self.resource}".rstrip(".")

    @property
    def nodes_done(self) -> tuple[str, ...]:
        """Those whose turn has ended."""
        return self.nodes[: self.nodes.index(self.node)]

    @property
    def nodes_left(self) -> tuple[str, ...]:
        """`node`, and those that follow it."""
        return self.nodes[self.nodes.index(self.node) :]


@frozen
class JobRecord:
    """One record on one node. `number` grows with each change, so the highest one is the newest. `job`: None if it has
    ended, or cannot be read. `has_holder`: the job's process has lately given a sign of life. `works`: a program of the
    job still runs on this node. `percent`: of the stage, if that is known."""

    name: str
    number: int
    job: Job | None = None
    has_holder: bool = False
    works: bool = False
    percent: int | None = None
