"""What only `check` says about disks."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from states.model.problem import LayerOnNode, Problem, ProblemKind, Severity
from states.model.remedy import advise_decision
from states.subjects.smart.facts import DiskHealth, NodeDisks
from states.subjects.smart.problems import SILENT_SECONDS, advise_replacement, disk_health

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
