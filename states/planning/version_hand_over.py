"""The goals with which a pair goes to a new version of Samba, while at most one node is stopped."""

from __future__ import annotations

from attrs import evolve

from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.profiles import NO_STACK, LayerStack
from states.model.state_enums import Layer
from states.rules.mixed_versions import version_conflicts


def without_conflicting_layers(goal: Goal, facts: ClusterFacts) -> Goal:
    """Return the goal without the layers that cannot start beside the other node's version."""
    stack = goal.stack or NO_STACK
    for conflict in version_conflicts(stack, facts):
        if facts.node(conflict.node).layer(conflict.layer).state is Layer.DOWN:
            goal = evolve(goal, left_alone=goal.left_alone | _from_layer_up(stack, conflict.layer, conflict.node))
    return goal


def hand_over_goals(goal: Goal, facts: ClusterFacts, node: str) -> tuple[Goal, Goal] | None:
    """The goal that lets the other node serve in place of this one, and the goal that undoes it. None unless only this
    node's version keeps the other one from serving. `goal`: that of a plain `up`."""
    stack = goal.stack or NO_STACK
    conflict = next((one for one in version_conflicts(stack, facts) if one.other == node), None)
    if conflict is None:
        return None
    seen = facts.node(conflict.node)
    is_ready = all(seen.layer(one.name).state is Layer.UP for one in stack.layers_below(conflict.layer))
    if not is_ready or seen.layer(conflict.layer).state is not Layer.DOWN:
        return None
    there, back = (
        evolve(goal, gives_way=name, left_alone=_from_layer_up(stack, conflict.layer, name))
        for name in (node, conflict.node)
    )
    return there, back


def _from_layer_up(stack: LayerStack, layer: str, node: str) -> frozenset[str]:
    return frozenset(f"{name} on {node}" for name in (layer, *(one.name for one in stack.layers_above(layer))))
