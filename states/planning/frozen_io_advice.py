"""What to do next if IO or the cluster's locks wait although every node answers. `up` sends no step then, so it cannot
help."""

from __future__ import annotations

from states.diagnosis.cause_explanations import open_port_advice
from states.diagnosis.stuck_refusals import advice_for_pending_fence
from states.model.facts import ClusterFacts
from states.model.goal import Goal, WantedResource
from states.model.quorum import is_primary_without_quorum
from states.model.remedy import Advice
from states.model.state_enums import Layer
from states.planning.lost_node_advice import advise_fencing


def advice_while_io_frozen(goal: Goal, facts: ClusterFacts) -> Advice | None:
    """The next step if it is not the one that the diagnosis of the two sides gives; else None."""
    apart = next((one for one in goal.resources if _is_suspended_and_disconnected(facts, one)), None)
    if apart is None:
        return None
    shut = next((facts.node(name) for name in apart.nodes if facts.node(name).layer("port").state is Layer.DOWN), None)
    if shut is not None:
        return open_port_advice(shut)
    booted = next((name for name in apart.nodes if facts.node(name).side(apart.name).configured is False), None)
    return advise_fencing(goal, facts, booted) if booted is not None and goal.arbiter.has_handler else None


def advice_while_locks_await_fencing(goal: Goal, facts: ClusterFacts) -> Advice | None:
    """The next step if a node waits until another one is off; else None."""
    asked = [(node.name, one.victim) for node in facts.nodes for one in node.fencing]
    stopped = [node.name for node in facts.nodes if node.layer("dlm").awaits_fencing]
    asked += [(name, other) for name in stopped for other in goal.resources[0].nodes if other != name]
    return advice_for_pending_fence(goal, facts, *asked[0]) if asked else None


def _is_suspended_and_disconnected(facts: ClusterFacts, wanted: WantedResource) -> bool:
    return any(
        side.suspended and not side.connected and not is_primary_without_quorum(side)
        for side in facts.resource_sides(wanted.name, wanted.nodes)
    )
