"""Which backup is restored, and whether the file systems may take it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from attrs import evolve, field, frozen

from states.model.goal import Goal, Refused
from states.model.layer_names import layer_id
from states.model.profiles import NO_STACK
from states.model.remedy import UP, Advice, advise_edit, orchestrate_command
from states.model.size_format import format_size

SPARE_BYTES = 16 << 20
"""For restic's folders, and for what clients write meanwhile."""


@frozen
class StoredBackup:
    """A complete backup. `time`: of its snapshot, in UTC; it is also its name. `bytes`: by the name of each file system."""

    time: str
    cluster: str
    files: int
    bytes: Mapping[str, int] = field(eq=False)


@frozen
class RestoreTarget:
    """A mounted file system. `is_used`: it has a file or a user. `restoring`, `restored`: the time of a backup.
    `left_out`: the first paths that were too long to be restored."""

    name: str
    total_bytes: int
    is_used: bool
    restoring: str
    restored: str
    left_out: Sequence[str] = ()


def goal_without_servers(goal: Goal) -> Goal:
    """Return a goal that mounts the file systems and starts nothing above them. The goal installs no supervisor,
    because a supervisor would start those layers."""
    stack = goal.stack or NO_STACK
    mounts = (one.name for one in stack.layers if layer_id(one.name).kind == "mount")
    above = {f"{one.name} on {node}" for mount in mounts for one in stack.layers_above(mount) for node in one.nodes}
    return evolve(goal, cluster="", left_alone=goal.left_alone | above)


def is_restored(time: str, targets: Sequence[RestoreTarget]) -> bool:
    """Whether the backup of `time` is restored, and no file system is still marked as restoring."""
    return any(one.restored == time for one in targets) and not any(one.restoring for one in targets)


def refuse_restore(time: str, targets: Sequence[RestoreTarget], *, is_served: bool) -> Refused | None:
    """Refuse a restore onto file systems that are used or served. `is_served`: a file server or a supervisor runs, and
    would use the files too early."""
    what = f"restore the backup of {time}"
    used = [one.name for one in targets if one.is_used and not one.restoring]
    if used and any(one.restored != time for one in targets):  # otherwise only marks are left to remove
        seen = f"the file system {used[0]} has files or users, and a restore would replace them"
        return Refused("restore-onto-blank", what, seen, advise_edit("delete `restore` from [backup]", UP))
    if is_served:
        advice = Advice("to read how to stop them", orchestrate_command("explain", "fire"))
        return Refused(
            "restore-onto-blank", what, "the empty file system is served, or a supervisor would serve it", advice
        )
    return None


def refuse_unfit_targets(backup: StoredBackup, room: Mapping[str, int]) -> Refused | None:
    """Refuse a restore if a file system of the backup is missing in cluster.toml or too small. `room`: the bytes of
    each file system in cluster.toml."""
    what = f"restore the backup of {backup.time}"
    for name, needed in backup.bytes.items():
        if name not in room:
            advice = advise_edit(f"add a [service.{name}] or a [filesystem.{name}], with a `mount`", UP)
            return Refused(
                "restore-onto-blank", what, f"the backup has the file system {name}, and cluster.toml lacks it", advice
            )
        if needed > room[name]:
            seen = f"the files of {name} need {format_size(needed / 1024)}, and it has {format_size(room[name] / 1024)}"
            return Refused(
                "restore-onto-blank",
                what,
                seen,
                Advice("to read how to grow it", orchestrate_command("explain", "growing")),
            )
    return None


def refuse_files_without_room(needed_bytes: int, free_bytes: int) -> Refused | None:
    """Refuse to restore files that would fill the file system. They lie beside those that they replace, until all have
    arrived."""
    if needed_bytes + SPARE_BYTES <= free_bytes:
        return None
    seen = f"the files need {format_size(needed_bytes / 1024)}, and {format_size(free_bytes / 1024)} are free"
    return Refused("restore-needs-room", "restore", seen, "restore a smaller part, or first delete files")


def shrinking_warning(backups: Sequence[StoredBackup], chosen: StoredBackup) -> str:
    """Return a warning if an earlier backup has more than twice as many files as the chosen one, or else "". The newest
    backup may have been made after the files were deleted."""
    larger = [one for one in backups if one.time < chosen.time and one.files > 2 * chosen.files]
    if not larger:
        return ""
    return f"It has only {chosen.files} files, and the backup of {larger[-1].time} has {larger[-1].files}."
