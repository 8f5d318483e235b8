"""Checks that the shares open on the other node, before clients are moved there."""

from __future__ import annotations

from orchestrator.errors import RefusedError
from orchestrator.subjects.shares.trial import find_refusing_shares, serves_shares
from orchestrator.subjects.up_down.invocation import Invocation
from states.health.unserved import share_that_a_move_breaks
from states.model.facts import ClusterFacts
from states.model.goal import Refused
from states.model.problem import Problem


async def share_broken_by_leaving(typed: Invocation, facts: ClusterFacts, node: str) -> Problem | None:
    """Return the problem of a share that opens on this serving node but would refuse its clients on the other node, or
    None."""
    config = typed.config
    if not config.share or node not in config.storage_nodes or not serves_shares(config, facts.node(node)):
        return None
    found = await _try_shares(typed, facts)
    others = (share_that_a_move_breaks(found, one) for one in config.storage_nodes if one != node)
    return next(filter(None, others), None)


async def require_shares_to_open_without(typed: Invocation, facts: ClusterFacts, node: str, what: str) -> None:
    """Raise RefusedError if a share that opens on this node would refuse its clients on the other node. `what`: the
    step that would take this node's clients away."""
    if worse := await share_broken_by_leaving(typed, facts, node):
        raise RefusedError(Refused("layer-failed", what, f"{worse.what}: {worse.evidence}", worse.advice))


async def _try_shares(typed: Invocation, facts: ClusterFacts) -> list[Problem]:
    async with typed.connect() as remote:
        return await find_refusing_shares(typed.config, remote.transport, facts)
