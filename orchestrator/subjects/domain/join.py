"""The join as a step of the engine."""

from __future__ import annotations

from functools import partial

from orchestrator.run.job import JobSite
from orchestrator.subjects.domain.membership import JoinRequest, join_domain
from orchestrator.subjects.domain.node_calls import DomainNodes
from states.machines.requests import JOIN_DOMAIN
from states.model.facts import ClusterFacts
from states.subjects.domain.facts import DomainOnNode


async def join_as_step(
    site: JobSite, facts: ClusterFacts, serving: dict[str, bool], seen: DomainOnNode, request: JoinRequest | None
) -> list[str]:
    """Join through the gate and the journal, and return warnings. Raises RefusedError and StepFailedError."""
    work = partial(
        join_domain, DomainNodes(site.remote.config, site.remote.transport, serving), seen=seen, request=request
    )
    return [*await site.carry_out(JOIN_DOMAIN, seen.node, facts, work)]
