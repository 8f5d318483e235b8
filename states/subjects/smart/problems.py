"""Finds failing disks and degraded arrays, and advises by where the good copies are."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from attrs import frozen

from states.diagnosis.formatting import join_with_and
from states.health.data_safety import CopiesState, cluster_data_safety
from states.health.serving_summary import summarize_serving
from states.health.unfit_disks import DISK_FAILING
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.problem import LayerOnNode, Problem, ProblemKind, Severity
from states.model.remedy import (
    CHECK,
    STATUS,
    Advice,
    ManualTask,
    ManualTaskKind,
    advise_decision,
    advise_repair,
    orchestrate_command,
)
from states.subjects.smart.facts import Array, Disk, DiskHealth, NodeDisks

SYSTEM_DISK_FAILING = ProblemKind("system-disk-failing", Severity.WARNING, evidence_is_a_tally=True)
RAID_DEGRADED = ProblemKind("raid-degraded", Severity.WARNING)
DISK_SILENT = ProblemKind("disk-silent", Severity.WARNING)
ALARM_KINDS = (DISK_FAILING, SYSTEM_DISK_FAILING, DISK_SILENT, RAID_DEGRADED)
SILENT_SECONDS = 1200.0
"""Three readings in a row. A busy disk can miss one."""
ARRAY_PAGE = "a disk of an md array"
MANY_REPLACED_SECTORS = 100
"""Disks work for years with a few."""


def signs_of_failure(disk: Disk, tolerated: Collection[str] = ()) -> tuple[str, ...]:
    """Return what shows that a disk fails. `tolerated`: serial numbers of disks whose counts do not matter."""
    smart = disk.smart
    signs = ["its own health check has failed"] * (smart.passed is False) + list(smart.complaints)
    signs += [f'a self-test has ended with "{smart.failed_test}"'] * bool(smart.failed_test)
    counts = (
        ("unreadable sectors", smart.unreadable_sectors, 1),
        ("uncorrected errors", smart.uncorrected_errors, 1),
        ("replaced sectors", smart.replaced_sectors, MANY_REPLACED_SECTORS),
    )
    if disk.label[1] not in tolerated:
        signs += [f"{what}: {count}" for what, count, least in counts if (count or 0) >= least]
    return tuple(signs)


def disk_health(disk: Disk, tolerated: Collection[str] = ()) -> DiskHealth:
    """Judge one disk."""
    if signs_of_failure(disk, tolerated):
        return DiskHealth.FAILING
    return DiskHealth.UNKNOWN if disk.smart.passed is None or disk.why_silent else DiskHealth.GOOD


@frozen
class Copies:
    """Where the data is. `good`: the nodes that are seen to have the newest data. `movable`: the node whose service
    another one could take."""

    good: tuple[str, ...]
    movable: str = ""

    @classmethod
    def from_facts(cls, goal: Goal, facts: ClusterFacts) -> Copies:
        """Read that off a look."""
        data, serving = cluster_data_safety(goal, facts), summarize_serving(goal, facts).nodes
        fails_over = goal.stack is not None and goal.stack.profile.fails_over
        can_move = fails_over and data.copies is CopiesState.EQUAL and len(serving) == 1
        return cls(data.newest, serving[0] if can_move else "")


def disk_problems(nodes: Sequence[NodeDisks], copies: Copies, tolerated: Collection[str] = ()) -> Iterator[Problem]:
    """Yield a problem for each disk that fails or stays silent, and for each degraded array."""
    failing = [(node, disk) for node in nodes for disk in node.disks if signs_of_failure(disk, tolerated)]
    endangered = {node.node for node, disk in failing if disk.has_data and not disk.is_mirrored}
    for node, disk in failing:
        is_last = disk.has_data and not disk.is_mirrored and node.node in copies.good and set(copies.good) <= endangered
        state = "is too hot" if disk.smart.is_only_hot else "is failing"
        yield Problem(
            DISK_FAILING if disk.has_data else SYSTEM_DISK_FAILING,
            LayerOnNode(f"disk {disk.name}", node.node),
            f"the {'data' if disk.has_data else 'system'} disk {disk} of {node.node} {state}"
            + ", and no healthy disk has the newest data" * is_last,
            "; ".join(signs_of_failure(disk, tolerated)),
            _advice_for_disk(node.node, disk, copies, is_last=is_last),
            Severity.CRITICAL if is_last else Severity.WARNING,
        )
    for node in nodes:
        silent = (one for one in node.disks if one.silent_seconds >= SILENT_SECONDS)
        yield from (_silent_disk(node.node, one) for one in silent if not signs_of_failure(one, tolerated))
        yield from (_degraded_array(node, one) for one in node.arrays if one.missing)


def advise_replacement(node: str, words: str, page: str = "") -> Advice:
    """Return advice about a new disk. `page`: that of `explain`."""
    task = ManualTask(ManualTaskKind.REPLACE_DISK, words, node)
    return Advice("to read how", orchestrate_command("explain", page), first=task) if page else Advice(first=task)


def _advice_for_disk(node: str, disk: Disk, copies: Copies, *, is_last: bool) -> Advice:
    if disk.smart.is_only_hot:
        return advise_repair(node, f"check the fans and the air flow of {node}", CHECK)
    if disk.is_mirrored:
        return advise_replacement(node, "replace that disk, and add the new one to its array with mdadm", ARRAY_PAGE)
    if is_last and len(copies.good) > 1:
        words = "back the files up now. Then replace one disk at a time, and wait for the resync in between"
        return advise_replacement(node, words, "replacing-a-disk")
    if is_last:
        words = f"back the files up now, and keep that disk in {node} until another node is in sync"
        return Advice("to see what the other node needs", STATUS, first=ManualTask(ManualTaskKind.DECIDE, words, node))
    if copies.movable == node and disk.has_data:
        return Advice(
            "to serve from the other node before you replace that disk", orchestrate_command("move", "--from", node)
        )
    if not copies.good or copies.good == (node,):
        return advise_replacement(
            node, "replace that disk, but only when `orchestrate status` shows a good copy on another node"
        )
    return advise_replacement(node, "replace that disk", "replacing-a-disk" if disk.has_data else "replacing-a-node")


def _silent_disk(node: str, disk: Disk) -> Problem:
    words = f"read `journalctl -k` and `smartctl --all /dev/{disk.name}` on {node}, and check the disk and its cable"
    return Problem(
        DISK_SILENT,
        LayerOnNode(f"disk {disk.name}", node),
        f"the {'data' if disk.has_data else 'system'} disk {disk} of {node} does not report its health",
        disk.why_silent,
        advise_repair(node, words, CHECK),
    )


def _degraded_array(node: NodeDisks, array: Array) -> Problem:
    failed, working = ([node.describe(name) for name in names] for names in (array.failed, array.working))
    what = f"the {'data' if array.has_data else 'system'} array {array.name} of {node.node}"
    what += f" has lost {join_with_and(failed)}" if failed else " lacks a disk"
    seen = f"{array.level} with {array.slots - array.missing} of {array.slots} disks in sync"
    seen += f"; still in it: {', '.join(working)}" if working else ""
    if array.action == "recover" and not failed:
        advice = Advice(first=ManualTask(ManualTaskKind.WAIT, "wait until md has rebuilt the array", node.node))
    else:
        words = f"put in a new disk, give it the old one's partitions and boot loader, and add it to {array.name}"
        advice = advise_replacement(node.node, words, ARRAY_PAGE)
    return Problem(RAID_DEGRADED, LayerOnNode(f"array {array.name}", node.node), what, seen, advice)


DISK_UNKNOWN = ProblemKind("disk-unknown", Severity.NOTICE)
DISK_WORN = ProblemKind("disk-worn", Severity.NOTICE, evidence_is_a_tally=True)
WORN_PERCENT = 90


def disk_notes(node: NodeDisks, tolerated: Collection[str] = ()) -> Iterator[Problem]:
    """Yield what `check` says beside the alarms: disks without a verdict, and disks that begin to wear."""
    unknown: dict[str, list[str]] = {}
    for disk in node.disks:
        health, smart = disk_health(disk, tolerated), disk.smart
        if health is DiskHealth.UNKNOWN and disk.silent_seconds < SILENT_SECONDS:
            unknown.setdefault(disk.why_silent or smart.why_unknown, []).append(disk.name)
        wear = [f"replaced sectors: {smart.replaced_sectors}"] * bool(smart.replaced_sectors)
        wear += [f"{smart.percent_used} % of its rated writes are used"] * ((smart.percent_used or 0) >= WORN_PERCENT)
        if wear and health is DiskHealth.GOOD:
            yield Problem(
                DISK_WORN,
                LayerOnNode(f"disk {disk.name}", node.node),
                f"the disk {disk} of {node.node} shows wear",
                "; ".join(wear),
                advise_replacement(node.node, "keep a spare disk ready"),
            )
    if unknown:
        yield Problem(
            DISK_UNKNOWN,
            node.node,
            "the health of its disks is unknown, so a failing one raises no alarm",
            "; ".join(f"{', '.join(names)}: {why}" for why, names in unknown.items()),
            advise_decision(
                "physical disks need the package smartmontools. Watch virtual disks on their host, and a RAID "
                "controller with its own tool"
            ),
        )
