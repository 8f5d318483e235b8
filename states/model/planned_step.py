"""What the expected effect of a step is computed from."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from attrs import frozen

from states.model.facts import ClusterFacts, NodeFacts
from states.model.fast_evolve import evolve
from states.model.goal import Step, WantedResource
from states.model.per_volume_facts import map_volumes
from states.model.profiles import LayerStack, PlacedLayer
from states.model.resource_on_node import ResourceOnNode


@frozen
class PlannedStep:
    """A step, and the facts before it. `wanted` has no nodes if the step is about no resource of cluster.toml."""

    facts: ClusterFacts
    step: Step
    wanted: WantedResource
    stack: LayerStack | None

    @property
    def node(self) -> NodeFacts:
        """The step's node."""
        return self.facts.node(self.step.node)

    @property
    def layers(self) -> list[PlacedLayer]:
        """The layers that belong to the step's resource."""
        above = self.stack.layers_on_resource(self.step.resource) if self.stack is not None else ()
        return [one for one in above if one.resource == self.step.resource]

    def with_node(self, **changes: Any) -> ClusterFacts:
        """The facts with these fields of the step's node changed."""
        return self.facts.with_node(evolve(self.node, **changes))

    def with_sides(self, change: Callable[[ResourceOnNode], ResourceOnNode], *nodes: str) -> ClusterFacts:
        """The facts with each volume changed that the step is about: on these nodes, or else on the step's own."""
        facts, step = self.facts, self.step
        for node in map(facts.node, nodes or (step.node,)):
            side = map_volumes(
                node.side(step.resource), lambda one: change(one) if step.volume in (None, one.volume.number) else one
            )
            facts = facts.with_node(node.with_side(step.resource, side))
        return facts
