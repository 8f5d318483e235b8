"""The tables of taking a version, of restoring files from one, and of the stop of writes when a pool has no version
left to give way."""

from __future__ import annotations

from enum import Enum

from attrs import frozen

from states.model.state_enums import TransitionTrigger
from states.model.state_table import OnNodes, Row
from states.model.step_definition import job_step

TRIM = job_step("trim-file-system", rules=("write-where-primary",))
TAKE_SNAPSHOTS = job_step("take-snapshots", rules=("backup-of-a-whole-copy",))
FINISH_VERSION = job_step("finish-version")
DELETE_NEWER = job_step("delete-newer-versions")
KEEP_PRESENT = job_step("keep-present-files")
COPY_BACK = job_step("restore-files", rules=("write-where-primary",))


class VersionState(Enum):
    """How far a new version has come."""

    UNTRIMMED = "Untrimmed"
    DUE = "Due"
    UNFINISHED = "Unfinished"  # a guard removes such a snapshot, if nothing finishes it
    TAKEN = "Taken"


class RestoreState(Enum):
    """What a restore needs next."""

    NEEDS_ROOM = "NeedsRoom"
    WOULD_OVERWRITE = "WouldOverwrite"
    READY = "Ready"
    RESTORED = "Restored"


V, R, US, ONE = VersionState, RestoreState, TransitionTrigger.US, OnNodes.ONE

# fmt: off
VERSION = (
    #   event             from               to            by  step            on
    Row("trim",           V.UNTRIMMED,       V.DUE,        US, TRIM,           ONE,          because="the volume keeps much room of deleted files", doing="giving free room back to the pools"),
    Row("take_snapshots", V.DUE,             V.UNFINISHED, US, TAKE_SNAPSHOTS, OnNodes.EACH, because="a version is due", doing="taking a snapshot"),
    Row("finish_version", V.UNFINISHED,      V.TAKEN,      US, FINISH_VERSION, OnNodes.EACH, because="a snapshot counts if its node has stayed in sync", doing="mounting the version"),
)
RESTORE = (
    Row("delete_newer",   R.NEEDS_ROOM,      R.READY,      US, DELETE_NEWER,   OnNodes.EACH, because="the owner has given the later versions up", doing="deleting the later versions"),
    Row("keep_present",   R.WOULD_OVERWRITE, R.READY,      US, KEEP_PRESENT,   OnNodes.EACH, because="a version keeps what is overwritten", doing="keeping the present files in a version"),
    Row("copy_back",      R.READY,           R.RESTORED,   US, COPY_BACK,      ONE,          because="the owner has agreed", doing="copying the files back"),
)
# fmt: on


def restore_state(*, discards: bool, has_newer: bool, destroys: bool) -> RestoreState:
    """Return the state in which a restore begins. `discards`: the owner gives up what is overwritten, and all later
    versions. `destroys`: the restore overwrites or deletes a file."""
    if discards:
        return R.NEEDS_ROOM if has_newer else R.READY
    return R.WOULD_OVERWRITE if destroys else R.READY


class Writes(Enum):
    """What the clients of this node can do."""

    ALLOWED = "Allowed"
    STOPPING = "Stopping"  # a new connection is read-only, but an older one can still write
    STOPPED = "Stopped"


@frozen
class StopSigns:
    """`is_wanted`: the pool of either node is nearly full. `is_recorded`: this node has the file that makes its shares
    read-only. Only the owner removes that file, and it outlasts the guard."""

    is_wanted: bool
    is_recorded: bool


W = Writes
AWAITED = TransitionTrigger.AWAITED  # the guard moves by itself, and no step is sent to it

# fmt: off
WRITE_STOP = (
    #   event           from        to          by
    Row("find_record",  W.ALLOWED,  W.STOPPING, AWAITED, when=lambda signs: signs.is_recorded),
    Row("record_stop",  W.ALLOWED,  W.STOPPING, AWAITED, when=lambda signs: signs.is_wanted),
    Row("allow_writes", W.STOPPING, W.ALLOWED,  AWAITED, when=lambda signs: not signs.is_recorded),
    Row("close_shares", W.STOPPING, W.STOPPED,  AWAITED),
    Row("allow_writes", W.STOPPED,  W.ALLOWED,  AWAITED, when=lambda signs: not signs.is_recorded),
)
# fmt: on

MACHINES = {"versions-guard": WRITE_STOP}

JOBS = {"version": VERSION, "restore": RESTORE}
