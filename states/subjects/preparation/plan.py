"""The steps that prepare blank servers, or a server with a new disk."""

from __future__ import annotations

from collections.abc import Sequence

from attrs import evolve

from states.model.goal import Refused, Step
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice, advise_edit
from states.model.size_format import format_size
from states.model.sizes import MIB, internal_metadata_kib
from states.model.state_table import choose_row
from states.planning.plan import Plan, PlanItem
from states.subjects.preparation.steps import TABLE, Preparing, ServerFacts, states_to_leave
from states.subjects.versions.layout import holds_versions, pool_layout

EXTENT_KIB = 4096
"""LVM's default. One extent is also enough for LVM's own metadata."""

UNPREPARED = ProblemKind("unprepared", Severity.WARNING, comes_first=True)


def new_volume_kib(disks_kib: Sequence[int], *, has_gfs2: bool = False, has_versions: bool = False) -> int:
    """Return the size of a new pair's volume. A fifth of the smallest disk is left for versions, or for the snapshots
    of a backup. A GFS2 without versions leaves only a hundredth, so that a replacement of another make fits."""
    smallest = min(disks_kib, default=0)
    kib = smallest - max(smallest // 100, EXTENT_KIB) if has_gfs2 and not has_versions else smallest * 4 // 5
    return max(kib, 0) // EXTENT_KIB * EXTENT_KIB


def gfs2_kib_in(volume_kib: int) -> int:
    """Return what DRBD and LVM leave of a volume. LVM begins its first extent at a stripe of a RAID, up to 64 MiB in."""
    usable = volume_kib - internal_metadata_kib(volume_kib, 1) - min(64 * MIB, volume_kib // 32)
    step = MIB * MIB if usable >= 100 * MIB * MIB else EXTENT_KIB
    return max(usable, 0) // step * step


def plan_preparation(
    servers: Sequence[ServerFacts], resource: str, *, has_gfs2: bool = False, has_versions: bool = False
) -> Plan:
    """Plan the steps that prepare the servers. An unfit disk refuses a new pair. Beside a volume that exists it is only
    a warning, because `up` must still start the other node."""
    existing = [one.volume_kib for one in servers if one.volume_kib]
    disks = [one.disk_kib for one in servers if one.disk_kib]
    kib = min(existing) if existing else new_volume_kib(disks, has_gfs2=has_gfs2, has_versions=has_versions)
    servers = [evolve(one, disk_unfit=one.disk_unfit or _why_too_small(one, kib)) for one in servers]
    unfit = [
        f"{one.disk} on {one.node} {one.disk_unfit}"
        for one in servers
        if one.disk and one.disk_unfit and not one.volume_kib
    ]
    advice = "name an unused disk in `disks` of [prepare]"
    if unfit and not existing:
        return Plan(refused=Refused("wipe-unused-only", "make volume", "; ".join(unfit), advise_edit(advice)))
    items = tuple(item for one in servers for item in _items_of(one, resource, kib, has_versions=has_versions))
    return Plan(items, warnings=tuple(f"no volume is made, because {why}; {advice}" for why in unfit))


def preparation_problems(plan: Plan) -> tuple[Problem, ...]:
    """Return a problem for each server that `up` would prepare, for `status`."""
    first = [item for item in plan.items if not item.needs]
    alone = f"to prepare {first[0].node}, and have it join the other node" if len(first) == 1 else ""
    advice = Advice(alone or "to prepare the servers, and start the pair", UP)
    return tuple(Problem(UNPREPARED, item.node, "it is not prepared yet", item.because, advice) for item in first)


def _why_too_small(server: ServerFacts, kib: int) -> str:
    needed = max(kib, EXTENT_KIB) + EXTENT_KIB
    return f"has {format_size(server.disk_kib)}, and needs {format_size(needed)}" if server.disk_kib < needed else ""


def _items_of(server: ServerFacts, resource: str, kib: int, *, has_versions: bool) -> list[PlanItem]:
    """Return the items of the plan for one server. If the disk has no room for versions, the volume is thick, so that
    the pair has its copy all the same."""
    layout = pool_layout(server.disk_kib)
    pool = layout if has_versions and holds_versions(layout.data_kib, kib) else None
    about = server.disk_description
    words = {
        "packages": ", ".join(one.partition("|")[0] for one in server.missing_packages),
        "user": server.sudo_asks,
        "disk": f"{server.disk} ({', '.join(about.traits)})" if about and about.traits else server.disk,
        "contents": about.contents if about else "is unused",
        "volume": "".join((server.volume, *(f", together with {one}," for one in server.further_disks))),
        "size": format_size(kib) + (f", in a thin pool of {format_size(pool.data_kib)}" if pool else ""),
    }
    items: list[PlanItem] = []
    for row in filter(None, (choose_row(TABLE, state) for state in states_to_leave(server))):
        step = Step.from_row(row, server.node, resource, words=words, args=Preparing(server, kib, pool))
        what, needs = step.kind.words, tuple(one.key for one in items[-1:])
        items.append(PlanItem(step.key, what, server.node, resource, step.because, needs, step))
    return items
