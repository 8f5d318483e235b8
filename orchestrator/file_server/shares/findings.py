"""What `check` and the end of `up` do about the shares, beside the layers. None of it can keep a node from serving."""

from __future__ import annotations

from orchestrator.config import Config
from orchestrator.file_server.discovery.announcer import announcer_findings, install_announcers
from orchestrator.file_server.shares.large_attributes import small_attribute_findings
from orchestrator.file_server.shares.newer_defaults import newer_default_findings
from orchestrator.file_server.shares.top_folders import tend_top_folders
from orchestrator.file_server.shares.unknown_names import unknown_name_findings
from orchestrator.transport import Transport
from states.model.facts import ClusterFacts
from states.model.problem import Problem
from states.model.state_enums import Layer


async def share_findings(config: Config, transport: Transport, facts: ClusterFacts) -> list[Problem]:
    """For `check`. If no node serves the shares, there are graver findings."""
    found = [*newer_default_findings(config), *await announcer_findings(config, transport, facts)]
    if node := _node_with_folders(facts):
        found += await unknown_name_findings(config, transport, node)
        found += await tend_top_folders(config, transport, node, mends=False)
        found += await small_attribute_findings(config, transport, node)
    return found


async def finish_shares(config: Config, transport: Transport, facts: ClusterFacts) -> list[Problem]:
    """For `up`. Returns what its user should know."""
    node = _node_with_folders(facts)
    tops = await tend_top_folders(config, transport, node, mends=True) if node else []
    return [*tops, *await install_announcers(config, transport, facts)]


def _node_with_folders(facts: ClusterFacts) -> str:
    """One on which no access to them would wait."""
    for node in facts.nodes:
        is_frozen = node.fencing or any(side.suspended for _, side in node.sides)
        if not is_frozen and any((one.kind, one.state) == ("shares", Layer.UP) for one in node.layers):
            return node.name
    return ""
