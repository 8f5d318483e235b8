"""What a run that ended before its goal has left undone, in words. Pure; says only what was seen."""

from __future__ import annotations

from states.machines.layer_state import effective_layer_fact, stack_with_services_placed
from states.machines.resource import HEALTHY, classify_pair, target_state_for_goal, worst_pair
from states.model.facts import ClusterFacts
from states.model.goal import Goal, RunLedger
from states.model.layer_names import plain_name
from states.model.state_enums import Layer


def describe_unfinished_work(goal: Goal, facts: ClusterFacts) -> tuple[str, ...]:
    """Describe what a run up has left undone: resources that are not where they should be, then each node's layers that
    are not Up, lowest first."""
    found = []
    for wanted in goal.resources:
        state = classify_pair(worst_pair(facts, wanted, RunLedger()))
        if state not in HEALTHY[HEALTHY.index(target_state_for_goal(goal, wanted)) :]:
            found.append(f"{wanted.name} is {state.value}")
    for node in facts.nodes:
        if not node.reachable:
            found.append(f"{node.name} cannot be seen")
            continue
        stack = stack_with_services_placed(goal, facts)
        missing = [
            plain_name(placed.name)
            for placed in stack.layers
            if node.name in placed.nodes and effective_layer_fact(stack, facts, placed, node.name).state is not Layer.UP
        ]
        if missing:
            found.append(f"not up on {node.name}: {', '.join(missing)}")
    return tuple(found)
