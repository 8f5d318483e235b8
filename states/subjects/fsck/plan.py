"""The goals of a repair: DRBD and LVM stay up, and the mounts of one resource stop with all that stands on them."""

from __future__ import annotations

from attrs import evolve

from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.profiles import NO_STACK
from states.model.state_enums import Role


def serving_goal(up: Goal, facts: ClusterFacts) -> Goal:
    """Return the goal that serves again. It does without a node that is known to be off, which later copies the repair."""
    return evolve(up, cluster="", degraded=bool(facts.nodes_fenced))


def goals_without_mounts(up: Goal, facts: ClusterFacts, resource: str, nodes: tuple[str, ...]) -> list[Goal]:
    """Return the goals that unmount the resource on one node after the other. `up`: the goal of a plain `up`."""
    goal = serving_goal(up, facts)
    stack = goal.stack or NO_STACK
    mounts = [one for one in stack.layers_on_resource(resource) if one.spec.name == "mount"]
    stopped = (one for mount in mounts for one in (mount, *stack.layers_above(mount.name)))
    left_alone = frozenset(f"{one.name} on {node}" for one in stopped for node in nodes)
    running = goal.participating_nodes(nodes, facts)
    return [evolve(goal, left_alone=left_alone, gives_way=node) for node in reversed(running)]


def node_for_repair(facts: ClusterFacts, resource: str, nodes: tuple[str, ...]) -> str:
    """Return a Primary of the resource, or else the first node that runs."""
    running = [node for node in nodes if node not in facts.nodes_fenced] or nodes
    return next((node for node in running if facts.node(node).side(resource).role is Role.PRIMARY), running[0])
