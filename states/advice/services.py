"""Where each service runs, and what keeps it from running. What could not be seen is never called stopped."""

from __future__ import annotations

from attrs import frozen

from states.checks import Unserved, deserted
from states.facts import ClusterFacts
from states.goal import Goal
from states.machines.quorum import IO_ERROR
from states.machines.standing import home, serving
from states.vocabulary import Layer, Role

TAKE_OVER = {
    "agent": "If a node is lost, `orchestrate supervise` switches it off, and the other one takes over.",
    "quorum": "If a node is lost, it has no quorum and cannot write. `orchestrate supervise` then has the other one take over.",
    "manual": "If a node is lost, the other one takes over only after you have confirmed that the lost one has no power.",
}
"""What follows on the loss of a node, by what keeps it from writing."""
UNWATCHED = {
    "agent": "If a node is lost, the other one takes over only if `orchestrate supervise` runs with this file.",
    "quorum": "If a node is lost, it has no quorum and cannot write. The other one takes over only if `orchestrate supervise` runs with "
              "this file.",
}
"""The same while no supervisor watches with this cluster.toml."""


def stopped_by(goal: Goal) -> str:
    """The key of TAKE_OVER for this cluster."""
    if goal.stack is not None and goal.stack.fencing == "agent":
        return "agent"
    return "quorum" if all(one.tie_breaker and one.on_no_quorum == IO_ERROR for one in goal.resources) else "manual"


@frozen
class Service:
    """One service. `node`: where it runs, or is to. `runs`: None if that is not known. `why`: what keeps it from running.
    `also`: another node on which all of it runs, too."""

    name: str
    node: str
    runs: bool | None
    why: str = ""
    also: str = ""

    @property
    def words(self) -> str:
        """A sentence about it, without its full stop."""
        if self.also:
            return f"{self.name} runs on both {self.node} and {self.also}, so clients may write to two different copies"
        if self.runs:
            return f"{self.name} runs on {self.node}"
        unknown = "it is not known whether " if self.runs is None else ""
        return f"{unknown}{self.name} {'runs' if unknown else 'does not run'}: {self.why}"


def services(goal: Goal, facts: ClusterFacts) -> tuple[Service, ...]:
    """Every service of the cluster."""
    stack = serving(goal, facts)
    names = dict.fromkeys((placed.name.partition(" ")[2], placed.resource) for placed in stack.layers if placed.spec.single)
    return tuple(_service(goal, facts, name, resource) for name, resource in names)


def _service(goal: Goal, facts: ClusterFacts, name: str, resource: str) -> Service:
    node = facts.node(home(goal, facts, next(one for one in goal.resources if one.name == resource)))
    if silent := deserted(facts, node.name, name):
        return Service(name, node.name, False, f"{node.name} cannot be reached, and {silent}")
    if not node.reachable:
        off = node.name in facts.off
        return Service(name, node.name, False if off else None, f"{node.name} {'is off' if off else 'cannot be reached'}")
    if node.side(resource).suspended:
        return Service(name, node.name, False, f"the IO of {resource} is frozen on {node.name}")
    for placed in serving(goal, facts).on(resource):
        fact = node.layer(placed.name)
        if placed.spec.stop and fact.state is not Layer.UP:
            runs = None if fact.state is Layer.UNKNOWN else False
            why = fact.detail if isinstance(fact, Unserved) else f"{placed.name} on {node.name} is {fact.state.value}"
            return Service(name, node.name, runs, why)
    moving = [placed.name for placed in serving(goal, facts).on(resource) if placed.spec.stop and placed.spec.single]
    others = (other for other in facts.nodes if other is not node and other.side(resource).role is Role.PRIMARY)
    also = next((other.name for other in others if all(other.layer(one).state is Layer.UP for one in moving)), "")
    return Service(name, node.name, True, also=also)
