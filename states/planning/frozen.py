"""What to do next if IO or the cluster's locks wait although every node answers. `up` sends no step then, so it cannot help."""

from __future__ import annotations

from states.diagnosis.sayings import open_port
from states.diagnosis.stuck import until_off
from states.facts import ClusterFacts
from states.goal import Goal, Wanted
from states.machines.quorum import lacks_quorum
from states.planning.lost_node import switch_off
from states.remedy import Advice
from states.rules.reach import fencing
from states.vocabulary import Layer

WAITS_FOR_FENCING = "wait fencing"
"""What dlm says of a lockspace that is stopped until a node is off."""


def while_frozen(goal: Goal, facts: ClusterFacts) -> Advice | None:
    """The next step if it is not the one that the diagnosis of the two sides gives; else None."""
    apart = next((one for one in goal.resources if _frozen_apart(facts, one)), None)
    if apart is None:
        return None
    shut = next((facts.node(name) for name in apart.nodes if facts.node(name).layer("port").state is Layer.DOWN), None)
    if shut is not None:
        return open_port(shut)
    booted = next((name for name in apart.nodes if facts.node(name).side(apart.name).configured is False), None)
    return switch_off(goal, facts, booted) if booted is not None and fencing(goal) != "none" else None


def while_locks_wait(goal: Goal, facts: ClusterFacts) -> Advice | None:
    """The next step if a node waits until another one is off; else None."""
    asked = [(node.name, one.victim) for node in facts.nodes for one in node.fencing]
    stopped = [node.name for node in facts.nodes if WAITS_FOR_FENCING in node.layer("dlm").detail]
    asked += [(name, other) for name in stopped for other in goal.resources[0].nodes if other != name]
    return until_off(goal, facts, *asked[0]) if asked else None


def _frozen_apart(facts: ClusterFacts, wanted: Wanted) -> bool:
    return any(side.suspended and not side.connected and not lacks_quorum(side) for side in facts.sides(wanted.name, wanted.nodes))
