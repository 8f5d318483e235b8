"""What `orchestrate check` says about the kernel's settings, and about leftovers of services."""

from __future__ import annotations

import re
from collections.abc import Iterator

from states.advice.finding import Finding, FindingSeverity
from states.model.facts import ClusterFacts, DrbdGeneration
from states.model.goal import Goal
from states.model.state_enums import DiskState, Role
from states.planning.drift_remarks import DriftKind, all_drift_remarks

WEIGHTS = {
    DriftKind.GUARD: (FindingSeverity.DANGER, "it runs without the quorum or fencing that is wished"),
    DriftKind.SETTING: (FindingSeverity.NOTE, "a wished setting is not in force"),
    DriftKind.LEFTOVER: (FindingSeverity.NOTE, "a part of a service was taken out of cluster.toml, and still runs"),
    DriftKind.RESOURCE: (FindingSeverity.NOTE, "a resource was taken out of cluster.toml, and still runs"),
    DriftKind.STALE_SIZE: (FindingSeverity.DANGER, "a node has the old size of a shared volume"),
    DriftKind.OLD_DRBD: (FindingSeverity.NOTE, "it is not upgraded to DRBD 9 yet"),
    DriftKind.ROOM: (FindingSeverity.NOTE, "its disks have room that it does not use"),
}
DISKLESS_PRIMARY_FIXED_IN = {(9, 2): 19, (9, 3): 3}
"""The first release of each branch whose copies stay equal after a Primary without a disk (DRBD's ChangeLog)."""


def config_drift_findings(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    """Each difference between what runs and what is wished, and each Primary that is at risk without a disk."""
    for one in all_drift_remarks(goal, facts):
        weight, what = WEIGHTS[one.kind]
        yield Finding(weight, f"{one.resource} on {one.node}", what, one.words, str(one.advice))
    for node in (
        node
        for node in facts.nodes
        if node.generation is DrbdGeneration.V9 and not _version_fixes_diskless_bug(node.version)
    ):
        for name, side in (*node.sides, *node.ties):
            if side.role is Role.PRIMARY and side.disk is DiskState.DISKLESS:
                yield Finding(
                    FindingSeverity.NOTE,
                    f"{name} on {node.name}",
                    "after a Primary without a disk, copies can differ unnoticed",
                    f"it is Primary and Diskless on DRBD {node.version}; 9.2.19 and 9.3.3 repair such faults",
                    "upgrade DRBD. Until then, compare the copies when all disks are back: orchestrate verify",
                )


def _version_fixes_diskless_bug(version: str) -> bool:
    major, minor, patch, *_ = [*map(int, re.findall(r"\d+", version)), 0, 0, 0]
    return (major, minor) > max(DISKLESS_PRIMARY_FIXED_IN) or patch >= DISKLESS_PRIMARY_FIXED_IN.get(
        (major, minor), patch + 1
    )
