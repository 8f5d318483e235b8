"""The goal of a run that moves one service."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import evolve

from orchestrator.config.sections import Config, service_layer_stack
from states.machines.layer_state import node_to_run_service
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.state_enums import Direction


def goal_for_service_move(config: Config, name: str, to: str = "") -> Goal:
    """One service up on one node, and everything else as it is. `to`: "" for where it runs."""
    goal, resource = config.build_goal(Direction.UP), config.service[name].resource
    wanted = next(one for one in goal.resources if one.name == resource)
    first, second = wanted.nodes
    wanted = evolve(wanted, nodes=(second, first) if to == second else (first, second), to=to)
    stack = service_layer_stack(config, made=True)
    layers = tuple(one for one in stack.layers if one.resource in ("", resource))
    return evolve(goal, resources=(wanted,), stack=evolve(stack, layers=layers))


def services_to_move_off(config: Config, node: str, facts: ClusterFacts) -> Iterator[tuple[str, str]]:
    """Each service that this node serves, with the node that is to take it."""
    for name in config.service:
        goal = goal_for_service_move(config, name)
        (wanted,) = goal.resources
        if node_to_run_service(goal, facts, wanted) == node:
            yield name, next(one for one in wanted.nodes if one != node)


def goals_to_restart_node(config: Config, goal: Goal, node: str, facts: ClusterFacts) -> Iterator[Goal]:
    """Its services move, it stops, and `goal` brings it up again."""
    yield from (goal_for_service_move(config, *move) for move in services_to_move_off(config, node, facts))
    yield config.build_goal(Direction.DOWN, only=frozenset({node}))
    yield goal
