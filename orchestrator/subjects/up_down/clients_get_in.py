"""Checks that clients get in: on the other node before a move, and on the node that has taken over after it."""

from __future__ import annotations

from collections.abc import Collection

import anyio

from orchestrator.errors import RefusedError
from orchestrator.subjects.shares.trial import find_refusing_shares, serves_shares
from orchestrator.subjects.up_down.invocation import Invocation
from states.health.unserved import SHARE_REFUSES, SHARES_UNTRIED, share_that_a_move_breaks
from states.model.facts import ClusterFacts
from states.model.goal import Refused
from states.model.problem import Problem, Severity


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


TRIES, PAUSE_SECONDS = 4, 1.5
"""A daemon may still be starting."""


async def refusals_on(typed: Invocation, facts: ClusterFacts, nodes: Collection[str], service: str) -> list[Problem]:
    """Return the problems of the shares and exports of a service that do not open on these nodes, and the notes about
    those that could not be tried. `service`: "" where both nodes serve."""
    config = typed.config
    subjects = [f"share {name}" for name in config.share if service == config.samba_service]
    subjects += [f"export {name}" for name in config.export if service == config.nfs_service]
    if not subjects:
        return []
    async with typed.connect() as remote:
        found = await find_refusing_shares(config, remote.transport, facts, nodes=nodes)
    own = {f"{subject} on {node}" for subject in subjects for node in nodes}
    return [one for one in found if one.kind is SHARES_UNTRIED or (_is_outage(one) and one.about in own)]


async def await_clients(typed: Invocation, facts: ClusterFacts, nodes: Collection[str], service: str) -> list[Problem]:
    """Wait until the shares and exports open on these nodes, and return the problems of those that do not."""
    for left in reversed(range(TRIES)):
        found = await refusals_on(typed, facts, nodes, service)
        if not left or not any(map(_is_outage, found)):
            break
        await anyio.sleep(PAUSE_SECONDS)
    for note in (one for one in found if not _is_outage(one)):
        typed.screen.show_message(f"warning: {note.what}: {note.evidence}")
    return list(filter(_is_outage, found))


def refusal_to_finish(what: str, problem: Problem) -> Refused:
    """For a move whose steps have succeeded."""
    return Refused("layer-failed", f"finish {what}", f"{problem.what}: {problem.evidence}", problem.advice)


def _is_outage(problem: Problem) -> bool:
    return problem.kind is SHARE_REFUSES and problem.severity is Severity.CRITICAL
