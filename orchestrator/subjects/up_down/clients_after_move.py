"""A move ends only when clients get in on the node that has taken them."""

from __future__ import annotations

from collections.abc import Collection

import anyio

from orchestrator.subjects.shares.trial import find_refusing_shares
from orchestrator.subjects.up_down.invocation import Invocation
from states.health.unserved import SHARE_REFUSES, SHARES_UNTRIED
from states.model.facts import ClusterFacts
from states.model.goal import Refused
from states.model.problem import Problem, Severity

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
