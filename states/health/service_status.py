"""Where each service runs, and what keeps it from running. What could not be seen is never called stopped."""

from __future__ import annotations

from attrs import frozen

from states.health.usability import FROZEN, Obstacle, obstacle_in_layers
from states.machines.layer_state import node_to_run_service
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.layer_names import describe_layer
from states.model.profiles import NO_STACK
from states.model.service_checks import LayerWithFailedCheck, why_lost_node_serves_nobody
from states.model.state_enums import Role


@frozen
class ServiceStatus:
    """Whether and where one service runs. `node`: where it runs, or is to run. `runs`: None if that is not known.
    `why`: what keeps it from running. `also`: another node on which all of it runs, too."""

    name: str
    resource: str
    node: str
    runs: bool | None
    why: str = ""
    also: str = ""

    @property
    def description(self) -> str:
        """A sentence that says whether and where the service runs, without a full stop."""
        if self.also:
            return f"{self.name} runs on both {self.node} and {self.also}, so clients may write to two different copies"
        if self.runs:
            return f"{self.name} runs on {self.node}"
        unknown = "it is not known whether " if self.runs is None else ""
        return f"{unknown}{self.name} {'runs' if unknown else 'does not run'}: {self.why}"


def service_statuses(goal: Goal, facts: ClusterFacts) -> tuple[ServiceStatus, ...]:
    """Return the status of every service of the cluster."""
    names = dict.fromkeys(
        (placed.subject, placed.resource) for placed in (goal.stack or NO_STACK).layers if placed.spec.single
    )
    return tuple(_status_of_service(goal, facts, name, resource) for name, resource in names)


def _status_of_service(goal: Goal, facts: ClusterFacts, name: str, resource: str) -> ServiceStatus:
    node = facts.node(node_to_run_service(goal, facts, next(one for one in goal.resources if one.name == resource)))
    if silent := why_lost_node_serves_nobody(facts, node.name, name):
        return ServiceStatus(
            name, resource, node.name, False, f"{node.name} {facts.describe_silence(node.name)}, and {silent}"
        )
    if not node.reachable:
        runs = False if node.name in (*facts.nodes_fenced, *facts.unpowered) else None
        return ServiceStatus(
            name, resource, node.name, runs, f"{node.name} {why_unseen_node_may_not_serve(facts, node.name)}"
        )
    layers = (goal.stack or NO_STACK).layers_on_resource(resource)
    primaries = [one for one in facts.nodes if one.side(resource).role is Role.PRIMARY]
    also = next((one.name for one in primaries if one is not node and obstacle_in_layers(one, layers) is None), "")
    if (obstacle := obstacle_in_layers(node, layers)) is None:
        return ServiceStatus(name, resource, node.name, True, also=also)
    # A node that shuts down serves until it has stopped something, which only a fresh look rules out.
    if also and (len(primaries) > 1 or facts.node(also).fresh):
        return ServiceStatus(name, resource, also, True)
    return ServiceStatus(
        name,
        resource,
        node.name,
        False if obstacle.certain else None,
        _describe_obstacle(obstacle, node.name, resource),
    )


def why_unseen_node_may_not_serve(facts: ClusterFacts, name: str) -> str:
    """Return why an unreachable node may not be serving, as words that follow the node's name. A fenced node serves
    nothing until it has been taken back, even if it runs."""
    if name in facts.nodes_fenced - facts.nodes_known_off:
        return f"{facts.describe_silence(name)}, and has not been taken back since it was fenced"
    return facts.describe_absence(name)


def _describe_obstacle(obstacle: Obstacle, node: str, resource: str) -> str:
    if isinstance(obstacle.layer, LayerWithFailedCheck):
        return obstacle.layer.detail
    if obstacle.layer is not None:
        return describe_layer(obstacle.layer.name, obstacle.layer.state, node)
    return f"the IO of {resource} is frozen on {node}" if obstacle is FROZEN else f"{obstacle.why} on {node}"
