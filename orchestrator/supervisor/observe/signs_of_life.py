"""What a supervisor knows of a node that it cannot look at, beyond the failure of that look."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from attrs import define, evolve, field

from states.model.facts import ClusterFacts, NodeFacts
from states.model.witness import NO_WITNESS

OWN_NODE, FOLLOWED = "this supervisor runs on it", "it still reports its events"


@define
class SignsOfLife:
    """Collects the signs that the unreachable nodes of one cluster are still running."""

    _back: set[str] = field(factory=set)
    """Nodes that have spoken while another one had them on record as off."""

    def note_line(self, node: str, facts: ClusterFacts) -> None:
        """Note that the node's follower has sent a line, and whether another node has it on record as off. Such a
        record does not count with a witness, because a node that a witness shuts out may still run."""
        if any(node in one.off and one.witness == NO_WITNESS for one in facts.nodes):
            self._back.add(node)
        else:
            self._back.discard(node)

    def add_to_unseen_nodes(self, facts: ClusterFacts, host: str, followed: Collection[str]) -> Iterator[NodeFacts]:
        """Add the signs of life to the facts of unreachable nodes, and yield the facts that change. `host`: the machine
        of this supervisor. If that machine is late, this process may be too slow to hear the others."""
        starved = any(node.name == host and node.late for node in facts.nodes)
        for node in (one for one in facts.nodes if not one.reachable):
            speaks = node.late and node.name in followed
            known = evolve(
                node,
                heard=OWN_NODE if node.name == host else FOLLOWED if speaks else node.heard,
                inconclusive=node.inconclusive or (node.late and (starved or node.name in self._back)),
            )
            if known != node:
                yield known
