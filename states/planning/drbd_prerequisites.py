"""DRBD's own layers on a node: which of them are to be started next."""

from __future__ import annotations

from states.machines import layer as layers
from states.model.goal import RunState, Step, WantedResource
from states.model.profiles import layer_spec_by_name
from states.model.state_enums import Layer, TransitionTrigger
from states.model.state_table import next_row_towards_goal


def prerequisite_start_steps(
    run: RunState, wanted: WantedResource, nodes: tuple[str, ...], names: tuple[str, ...]
) -> tuple[Step, ...]:
    """One start for each of these layers that its table would move, on each node, where the layers it needs are Up."""
    found = []
    for name in nodes:
        node = run.facts.node(name)
        for layer in names:
            state = node.layer_for_resource(layer, wanted.name).state
            row = (
                None
                if state is Layer.UP
                else next_row_towards_goal(layers.TABLE, state, Layer.UP, run.goal.direction, layer_spec_by_name(layer))
            )
            if (
                row is None
                or row.by is not TransitionTrigger.US
                or row.step is None
                or layer_spec_by_name(layer).holds_role
            ):
                continue  # the lock manager is the stack's to start
            if all(
                node.layer_for_resource(lower, wanted.name).state is Layer.UP
                for lower in layer_spec_by_name(layer).needs
            ):
                found.append(Step.from_row(row, name, wanted.name, layer, because=layer_spec_by_name(layer).because))
    return tuple(found)
