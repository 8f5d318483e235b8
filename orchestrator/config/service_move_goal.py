"""The goal of a run that moves one service."""

from __future__ import annotations

from attrs import evolve

from orchestrator.config.sections import Config, service_layer_stack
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
