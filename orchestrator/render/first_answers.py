"""What the nodes that have answered say of themselves, while `status` waits for another one."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from rich.text import Text

from orchestrator.config import Config
from states.health.assessment import Assessment
from states.model.facts import ClusterFacts, NodeFacts
from states.model.layer_names import describe_layer
from states.model.state_enums import Direction, Layer, Node


def first_answer_lines(config: Config, answers: Mapping[str, NodeFacts], seconds: float) -> list[Text]:
    """Return the lines about the nodes that have answered so far. They have no diagnosis and no advice, because both
    depend on the answer that is missing. `seconds`: waited so far."""
    facts = ClusterFacts(tuple(answers.get(name) or NodeFacts(name, Node.UNREACHABLE) for name in config.node_names))
    serving = Assessment(config.build_goal(Direction.UP), facts).serving.nodes
    lines = [
        line for node in facts.nodes if node.name in answers for line in _node_lines(config, node, node.name in serving)
    ]
    missing = " and ".join(name for name in config.node_names if name not in answers)
    what = f"Waiting for {missing}" if missing else "Asking again"
    return [*lines, Text(f"{what} ... {seconds:.0f} s", "yellow")]


def _node_lines(config: Config, node: NodeFacts, serves: bool) -> Iterator[Text]:
    if not node.reachable:
        yield Text(f"{node.name} {'did not answer in time' if node.late else 'cannot be reached'}", "bold red")
        return
    yield Text(f"{node.name} answers{', and it serves' if serves else ''}", "bold")
    for fencing in node.fencing:
        yield Text(f"  it waits until {fencing.victim} is off", "bold red")
    for fact in node.layers:
        if fact.state in (Layer.HUNG, Layer.FAILED):
            yield Text(f"  {describe_layer(fact.name, fact.state)}: {fact.detail}", "bold red")
    for name in config.resource if node.name in config.storage_nodes else ():
        side = node.side(name)
        states = f"{side.role.value}, {side.disk.value}, {side.connection.value}"
        yield Text(f"  {name} is {'Down' if side.configured is False else states}")
