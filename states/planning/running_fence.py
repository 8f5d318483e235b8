"""While the nodes fence by themselves, a person who also cuts a node's power may leave no node running."""

from __future__ import annotations

from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import Goal
from states.model.remedy import STATUS, Advice, ManualTask, ManualTaskKind

FENCE_SECONDS = 120.0
"""A fence that has neither ended nor failed after so long needs a person."""


def cluster_fences_by_itself(goal: Goal) -> bool:
    """Whether both nodes serve and fencing is automatic. The lock manager then switches a lost node off, often before a
    supervisor misses that node."""
    return goal.stack is not None and not goal.stack.profile.fails_over and goal.arbiter.is_automatic


def may_fence_back(victim: NodeFacts) -> bool:
    """Whether the victim of a fence has lost its peer, too. It still runs then, and either node may win."""
    return victim.reachable and any(side.suspended for _, side in victim.sides)


def running_fences(facts: ClusterFacts) -> dict[str, str]:
    """Return the victim of each node whose fence has neither failed nor become overdue."""
    return {
        node.name: one.victim
        for node in facts.nodes
        for one in node.fencing
        if node.reachable and not one.said and node.uptime - one.since < FENCE_SECONDS
    }


def advice_while_fence_runs(goal: Goal, facts: ClusterFacts) -> Advice | None:
    """Return the advice to wait if a node is switching another one off, and its agent has not failed; else None."""
    running = running_fences(facts)
    if not running or not cluster_fences_by_itself(goal):
        return None
    (by, victim), *further = running.items()
    if further or may_fence_back(facts.node(victim)):
        what = f"{' and '.join(sorted((by, victim)))} have lost each other, and one is switching the other off"
    else:
        what = f"{by} has lost {victim}, and is switching it off"
    return Advice(command=STATUS, first=ManualTask(ManualTaskKind.WAIT, f"wait: {what}. Leave the power of both alone"))
