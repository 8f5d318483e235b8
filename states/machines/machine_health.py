"""Which resources and layers are as they should be, and of which that is not known."""

from __future__ import annotations

from states.machines.layer_state import effective_layer_fact, stack_with_services_placed
from states.machines.resource import HEALTHY, classify_pair, target_state_for_goal, worst_pair
from states.model.facts import ClusterFacts
from states.model.goal import Goal, RunLedger, RunState, WantedResource
from states.model.state_enums import Layer, Resource


def is_at_or_beyond_goal_state(goal: Goal, wanted: WantedResource, state: Resource) -> bool:
    """Whether a resource has reached the state that the goal asks for, or a later healthy state."""
    return state in HEALTHY[HEALTHY.index(target_state_for_goal(goal, wanted)) :]


def healthy_resources_and_layers(run: RunState) -> frozenset[str]:
    """Machines that are as they should be: resources, and "LAYER on NODE".

    What one node serves for both is in order on both: the other one may take it over again."""
    goal = run.goal
    found = {
        pair.wanted.name
        for pair in (worst_pair(run.facts, wanted, run.ledger) for wanted in goal.resources)
        if is_at_or_beyond_goal_state(goal, pair.wanted, classify_pair(pair))
        or (classify_pair(pair) is Resource.SYNCING and pair.primary_sides)  # no repair could do more, perhaps for days
    }
    for placed in stack_with_services_placed(goal, run.facts).layers:
        up = [node for node in placed.nodes if run.facts.node(node).layer(placed.name).state is Layer.UP]
        both = (
            goal.stack.layer_by_name(placed.name).nodes if goal.stack is not None and placed.spec.single and up else up
        )
        found |= {f"{placed.name} on {node}" for node in both}
    return frozenset(found)


def machines_with_unknown_health(run: RunState, kept: frozenset[str], off: frozenset[str]) -> frozenset[str]:
    """Return the machines whose health cannot be judged now. For them, it is not known whether the cause of an earlier
    alarm is gone.

    `kept`: nodes in maintenance. `off`: machines without alarms. Both are left out, and so are the layers of a
    fenced node.
    """
    goal, facts = run.goal, run.facts
    resources = {
        wanted.name
        for wanted in goal.resources
        if not kept & set(wanted.nodes) and _is_resource_state_uncertain(facts, run.ledger, wanted)
    }
    stack = stack_with_services_placed(goal, facts)
    drbd = [(name, one.nodes, one.name, ()) for one in goal.resources if one.name not in off for name in one.layers]
    above = [(placed.name, placed.nodes, placed.resource, stack.layers_below(placed.name)) for placed in stack.layers]
    found, gone = set(resources), kept | facts.nodes_fenced
    for name, places, resource, needs in (*drbd, *above):
        for place in places:
            if place in gone:
                continue
            node = facts.node(place)
            fact = node.layer(name)
            dark = fact.state is Layer.UNKNOWN or (
                fact.state is not Layer.UP
                and (
                    resource in resources
                    or any(effective_layer_fact(stack, facts, need, place).state is Layer.UNKNOWN for need in needs)
                )
            )
            if dark or not node.fresh:
                found.add(f"{name} on {place}")
    return frozenset(found) - off


def _is_resource_state_uncertain(facts: ClusterFacts, ledger: RunLedger, wanted: WantedResource) -> bool:
    """Whether a side of the resource cannot be seen, or has changed since it was last seen. This also holds if the side
    that is connected to it can still be seen."""
    nodes = [facts.node(name) for name in wanted.nodes if name not in facts.nodes_fenced]
    pair = worst_pair(facts, wanted, ledger)
    cut = pair.has_unobserved_side and any(side.connected for side in pair.sides)
    old = any(node.reachable and not node.fresh for node in nodes)
    return bool(nodes) and (old or cut or classify_pair(pair) is Resource.UNKNOWN)
