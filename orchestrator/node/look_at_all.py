"""Looks at all nodes at once."""

from __future__ import annotations

import anyio

from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import ask_each
from states.health.worst_node_pair import nodes_in_unconfirmed_conflict
from states.model.facts import ClusterFacts, NodeFacts

STALE_LOOK_SECONDS = 3.0
"""Seconds after which a look is repeated, because its peer could not be reached meanwhile."""


async def look_at_all_nodes(remote: NodeScriptRunner, *, zeros: bool = False) -> ClusterFacts:
    """Look at every node, all at once. If a node cannot be reached, nodes that answered long before that was known are
    looked at again: their DRBD may have called a peer Connected that had just lost its power. So are nodes that
    may have connected during the look."""
    facts: dict[str, NodeFacts] = {}
    answered: dict[str, float] = {}

    async def look_at_node(name: str) -> None:
        facts[name] = (await remote.look_at_node(name, zeros)).facts
        answered[name] = anyio.current_time()

    def seen() -> ClusterFacts:
        return ClusterFacts(tuple(facts[name] for name in remote.config.node_names))

    await ask_each(remote.config.node_names, look_at_node)
    given_up = max((answered[name] for name in facts if not facts[name].reachable), default=0.0)
    await ask_each(
        [name for name in facts if facts[name].reachable and given_up - answered[name] > STALE_LOOK_SECONDS],
        look_at_node,
    )
    first, wanted = seen(), map(remote.config.wanted_resource_state, remote.config.resource)
    await ask_each(sorted({name for one in wanted for name in nodes_in_unconfirmed_conflict(first, one)}), look_at_node)
    return seen()


async def look_again(remote: NodeScriptRunner, facts: ClusterFacts) -> ClusterFacts:
    """Look again at the nodes that have answered before, and return the new facts."""

    async def look_at(name: str) -> NodeFacts:
        return (await remote.look_at_node(name)).facts if facts.node(name).reachable else facts.node(name)

    return ClusterFacts(tuple((await ask_each((node.name for node in facts.nodes), look_at)).values()))
