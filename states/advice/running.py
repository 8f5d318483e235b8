"""What `orchestrate check` says about the kernel's settings, and about leftovers of services."""

from __future__ import annotations

import re
from collections.abc import Iterator

from states.advice.finding import Finding, Weight
from states.facts import ClusterFacts, Generation
from states.goal import Goal
from states.planning.remarks import About, remarks
from states.vocabulary import DiskState, Role

WEIGHTS = {
    About.GUARD: (Weight.DANGER, "it runs without the quorum or fencing that is wished"),
    About.SETTING: (Weight.NOTE, "a wished setting is not in force"),
    About.LEFTOVER: (Weight.NOTE, "a part of a service was taken out of cluster.toml, and still runs"),
    About.RESOURCE: (Weight.NOTE, "a resource was taken out of cluster.toml, and still runs"),
}
MENDED_IN = {(9, 2): 19, (9, 3): 3}
"""The first release of each branch whose copies stay equal after a Primary without a disk (DRBD's ChangeLog)."""


def running_findings(goal: Goal, facts: ClusterFacts) -> Iterator[Finding]:
    """Each difference between what runs and what is wished, and each Primary that is at risk without a disk."""
    for one in remarks(goal, facts):
        weight, what = WEIGHTS[one.kind]
        yield Finding(weight, f"{one.resource} on {one.node}", what, one.words, str(one.advice))
    for node in (node for node in facts.nodes if node.generation is Generation.V9 and not _mended(node.version)):
        for name, side in (*node.sides, *node.ties):
            if side.role is Role.PRIMARY and side.disk is DiskState.DISKLESS:
                yield Finding(Weight.NOTE, f"{name} on {node.name}", "after a Primary without a disk, copies can differ unnoticed",
                              f"it is Primary and Diskless on DRBD {node.version}; 9.2.19 and 9.3.3 repair such faults",
                              "upgrade DRBD. Until then, compare the copies when all disks are back: orchestrate verify")


def _mended(version: str) -> bool:
    major, minor, patch, *_ = [*map(int, re.findall(r"\d+", version)), 0, 0, 0]
    return (major, minor) > max(MENDED_IN) or patch >= MENDED_IN.get((major, minor), patch + 1)
