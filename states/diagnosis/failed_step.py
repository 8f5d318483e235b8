"""The way on after a step has failed, by what its program and the kernel have said."""

from __future__ import annotations

import re

from attrs import field, frozen

from states.model.goal import Refused, Step
from states.model.layer_names import layer_id
from states.model.remedy import ManualTask, ManualTaskKind
from states.model.step_definition import StepKind
from states.model.step_kinds import Action
from states.model.usual_errors import IO_ERROR, READ_THE_LOG, USUAL_ERRORS, way_on

DAMAGE = re.compile(
    r"Structure needs cleaning|Bad message|can't read superblock"
    r"|(?:EXT4-fs|XFS|JBD2|BTRFS|gfs2)\b[^\n]*(?:[Cc]orrupt|xfs_repair|error loading journal|consistency error)"
)


@frozen
class StepFailed(Refused):
    """The refusal of a step that has failed on its node."""

    step: Step = field(kw_only=True, eq=False)


def task_after_failure(step: Step, said: str) -> ManualTask:
    """What a person has to do before the step can succeed."""
    if replace := task_if_disk_has_failed(step.kind, step.node, said):
        return replace
    mounts = bool(step.layer) and layer_id(step.layer).kind == "mount" and not step.kind.stops
    words = way_on(said, "")
    if not words and mounts and DAMAGE.search(said):
        words = "repair the file system with `orchestrate fsck --repair`"
    words = words or READ_THE_LOG
    return ManualTask(ManualTaskKind.REPAIR_NODE, f"on {step.node}, {words}", step.node)


def task_if_disk_has_failed(kind: StepKind, node: str, said: str) -> ManualTask | None:
    """Return the task to replace the disk if an attach has failed with an IO error. An attach reads only DRBD's own
    disk. A cause that comes before the IO error, such as a full pool, counts first."""
    if kind is not Action.ATTACH or way_on(said) != USUAL_ERRORS[IO_ERROR]:
        return None
    words = f"replace the disk of {node}, as `orchestrate explain replacing-a-disk` says"
    return ManualTask(ManualTaskKind.REPLACE_DISK, words, node)
