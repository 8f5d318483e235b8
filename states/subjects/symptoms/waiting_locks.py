"""Some files of a GFS2 hang, although every layer runs and other files are written."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from states.health.unserved import LOCKS_WAIT
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.problem import Problem
from states.model.remedy import advise_decision
from states.planning.reboot_advice import advise_power_cut
from states.subjects.symptoms.facts import NodeSymptoms

LOCK_WAIT_SECONDS = 60
"""After so long, an SMB client gives a request up."""


def waiting_lock_problems(goal: Goal, facts: ClusterFacts, nodes: Sequence[NodeSymptoms]) -> Iterator[Problem]:
    """Yield a problem if a task has waited too long for a lock of GFS2. A node is blamed only if its kernel has lost a
    request, because the other node may be the one that holds the lock."""
    waiting = {seen.node: [one for one in seen.lock_waiters if one[0] >= LOCK_WAIT_SECONDS] for seen in nodes}
    if not any(waiting.values()) or any(_explains_the_wait(facts, seen) for seen in nodes):
        return
    node = max((seen for seen in nodes if waiting[seen.node]), key=lambda seen: seen.has_lost_lock_request)
    seconds, name = max(waiting[node.node])
    evidence = f"{name} on {node.node} has waited for at least {seconds} s"
    advice = advise_decision("find the node that holds the lock", "locks-wait")
    if node.has_lost_lock_request:
        evidence += ", and that node's kernel has lost a request for a lock"
        advice = advise_power_cut(goal, facts, node.node)
    yield Problem(LOCKS_WAIT, goal.cluster, "some files hang, because GFS2 waits for their locks", evidence, advice)


def _explains_the_wait(facts: ClusterFacts, seen: NodeSymptoms) -> bool:
    node = facts.node(seen.node)
    return (
        bool(seen.waiting)
        or any(side.suspended for _, side in node.sides)
        or any(fact.awaits_fencing or fact.needs_reboot for fact in node.layers)
    )
