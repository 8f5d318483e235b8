"""What `check` says about the domain."""

from __future__ import annotations

from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.subjects.domain.membership import domain_findings, serving_by_node
from orchestrator.subjects.domain.node_calls import DomainNodes
from states.model.facts import ClusterFacts
from states.model.problem import Problem


async def set_up_findings(remote: NodeScriptRunner, facts: ClusterFacts) -> list[Problem]:
    """Nothing without [domain]."""
    return await domain_findings(DomainNodes(remote.config, remote.transport, serving_by_node(remote.config, facts)))
