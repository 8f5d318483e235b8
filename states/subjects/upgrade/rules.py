"""Safety rules about the way from DRBD 8.4 to DRBD 9, and about metadata that the node's DRBD cannot read."""

from __future__ import annotations

import re

from states.model.facts import ClusterFacts, DrbdGeneration, NodeFacts
from states.model.goal import Goal
from states.model.remedy import UP, Advice, ManualTask, ManualTaskKind, orchestrate_command
from states.rules.rule_context_and_violation import RuleContext, SafetyRule
from states.subjects.upgrade.steps import CONVERT_METADATA

Found = tuple[str, Advice] | None
HOW = orchestrate_command("explain", "drbd-9-upgrade")
CANNOT_TALK_TO_84 = re.compile(r"9\.1\.[0-7](?![0-9])")
"""Releases that lack the protocol of 8.4 (the user's guide of DRBD 9, "Upgrading DRBD from 8.4 to 9.x")."""


def nodes_with_drbd_84(goal: Goal, facts: ClusterFacts) -> tuple[NodeFacts, ...]:
    """The nodes with storage that are still to be upgraded."""
    nodes = map(facts.node, goal.resources[0].nodes) if goal.wants_drbd_9 else ()
    return tuple(node for node in nodes if node.generation is DrbdGeneration.V84)


def why_upgrade_cannot_begin(goal: Goal, facts: ClusterFacts) -> Found:
    """Asked before the first node is stopped, so that the pair does not stay half upgraded."""
    for node in map(facts.node, goal.resources[0].nodes):
        version = node.version if node.generation is DrbdGeneration.V9 else node.next_version
        if not node.reachable:
            task = ManualTask(ManualTaskKind.MAKE_REACHABLE, f"make {node.name} reachable", node.name)
            return f"{node.name} cannot be reached", Advice(command=UP, first=task)
        if not version.startswith("9.") or CANNOT_TALK_TO_84.match(version):
            seen = f"DRBD {version} on {node.name} cannot connect to 8.4"
            seen = seen if version.startswith("9.") else f"the running kernel of {node.name} has no DRBD 9"
            task = ManualTask(ManualTaskKind.REPAIR_NODE, f"on {node.name}, install DRBD 9.2 or newer", node.name)
            return seen, Advice("to see how", HOW, first=task)
        if node.unwatched and node.generation is DrbdGeneration.V84:
            task = ManualTask(ManualTaskKind.EDIT_CONFIG, f"write [resource.{node.unwatched[0]}] into cluster.toml")
            seen = f"DRBD 8.4 on {node.name} also runs {', '.join(node.unwatched)}, which cluster.toml does not name"
            return seen, Advice(command=UP, first=task)
    both_serve = next((one for one in goal.resources if one.primaries == 2), None)
    if both_serve is not None and any(map(runs_a_resource, nodes_with_drbd_84(goal, facts))):
        return f"{both_serve.name} has two Primaries, which have to run the same DRBD", Advice(
            "to stop both nodes, so that the next `up` upgrades them",
            orchestrate_command("down"),
            cost="All clients are interrupted",
        )
    return None


def runs_a_resource(node: NodeFacts) -> bool:
    """Its kernel has a resource, or may have."""
    return any(one.configured is not False for _, side in node.sides for one in side.volumes)


def _refuse_unloading(asked: RuleContext) -> Found:
    if asked.goal.unasked or runs_a_resource(asked.facts.node(asked.step.node)):
        return f"DRBD 8.4 on {asked.step.node} is in use, or is only unloaded by a command", Advice(command=UP)
    return why_upgrade_cannot_begin(asked.goal, asked.facts)


def _refuse_unreadable_metadata(asked: RuleContext) -> Found:
    """Metadata is converted only towards DRBD 9, and only if cluster.toml says so."""
    node, has = asked.facts.node(asked.step.node), asked.own_side.volume.metadata_of
    converts = asked.step.kind is CONVERT_METADATA
    if converts and has != DrbdGeneration.V84.value:
        return f"the disk of {node.name} has no metadata of DRBD 8.4", Advice(command=UP)
    if not has or (converts and asked.goal.wants_drbd_9):
        return None
    seen = f"{node.name} has DRBD {node.version}, and its disk has the metadata of DRBD {has}"
    if has == DrbdGeneration.V9.value:
        task = ManualTask(ManualTaskKind.REPAIR_NODE, f"on {node.name}, install DRBD 9 for its kernel", node.name)
        return seen, Advice("to see how", orchestrate_command("explain", "kernel-upgrade"), first=task)
    words = f"write drbd_version = 9 in [cluster] of cluster.toml. To stay with 8.4, remove DRBD 9 from {node.name}"
    return seen, Advice(command=UP, first=ManualTask(ManualTaskKind.EDIT_CONFIG, words))


RULES: tuple[SafetyRule, ...] = (
    SafetyRule("upgrade-is-possible", _refuse_unloading),
    SafetyRule("metadata-fits-drbd", _refuse_unreadable_metadata),
)
