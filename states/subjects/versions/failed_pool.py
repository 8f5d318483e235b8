"""Whether a node's thin pool may be erased and made again, and what is lost with it."""

from __future__ import annotations

from attrs import frozen

from states.model.goal import Refused
from states.model.remedy import STATUS, Advice, advise_decision
from states.subjects.versions.problems import GuardReport


@frozen
class PoolOnDisk:
    """What LVM knows of the pool below DRBD on one node. It knows that also if the pool has failed. `volume`:
    "GROUP/VOLUME". `pool`: "" if LVM has no such thin volume. `strangers`: the volumes in the pool that are not ours.
    `is_plain`: the pool's parts are neither striped, mirrored nor cached by LVM. `is_half_rebuilt`: an interrupted
    rebuild has removed the old pool, and has not made the volume yet."""

    node: str
    volume: str
    pool: str = ""
    is_active: bool = False
    versions: tuple[int, ...] = ()
    strangers: tuple[str, ...] = ()
    is_plain: bool = True
    lacks_disk: bool = False
    is_half_rebuilt: bool = False
    remakes_group: bool = False  # [prepare] names its disks, and one is missing or is a cache
    is_broken: bool = False  # it is active, but read-only or failed

    @property
    def works(self) -> bool:
        """Whether the volume can be used."""
        return self.is_active and not self.is_broken and not self.lacks_disk


def refuse_to_erase(found: PoolOnDisk, report: GuardReport | None) -> Refused | None:
    """Refuse unless the pool has failed, holds only what the other node can replace, and can be made as it was."""
    why = _why_not_erased(found, report)
    return why and Refused("erase-failed-pool-only", f"rebuild the pool on {found.node}", *why)


def _why_not_erased(found: PoolOnDisk, report: GuardReport | None) -> tuple[str, Advice] | None:
    node, group = found.node, found.volume.partition("/")[0]
    if found.lacks_disk and not found.remakes_group:
        seen = f"a disk of the group {group} on {node} is missing"
        words = "bring that disk back, or name the disks of that node in [prepare]"
        return seen, advise_decision(words, "Replacing one of several disks")
    if found.remakes_group and found.strangers:
        seen = f"the group {group} also has {', '.join(found.strangers)}, which no copy would bring back"
        return seen, advise_decision("save those volumes, and remove them", "Replacing one of several disks")
    if found.lacks_disk:
        return None
    if found.is_half_rebuilt:
        return None
    if not found.pool:
        return f"{node} has no thin volume {found.volume}", Advice("to see what it needs", STATUS)
    if found.works:
        return f"the pool {group}/{found.pool} on {node} works", Advice("to see what else is wrong", STATUS)
    if not found.is_active and (report is None or not report.activation_failure):
        seen = (
            f"{found.volume} on {node} is not active, but its pool guard has not reported that LVM fails to activate it"
        )
        return seen, Advice("to see whether that changes within a minute", STATUS)
    if found.strangers:
        seen = f"the pool also has {', '.join(found.strangers)}, which no copy would bring back"
        return seen, advise_decision("repair the pool, or give those volumes up", "thin-pool-inactive")
    if not found.is_plain and not found.remakes_group:
        seen = "LVM stripes, mirrors or caches the pool, and the new one would not be like that"
        return seen, advise_decision("make the pool by hand", "Replacing one of several disks")
    return None
