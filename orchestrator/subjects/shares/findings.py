"""What `check` and the end of `up` do about the shares, beside the layers. None of it can keep a node from serving."""

from __future__ import annotations

from orchestrator.config import Config
from orchestrator.subjects.discovery.announcer import announcer_findings, install_announcers
from orchestrator.subjects.flusher.install import install_flushers
from orchestrator.subjects.flusher.problems import unslowed_guess_findings
from orchestrator.subjects.shares.large_attributes import small_attribute_findings
from orchestrator.subjects.shares.newer_defaults import newer_default_findings
from orchestrator.subjects.shares.strangers import close_to_strangers
from orchestrator.subjects.shares.time_machine import time_machine_findings
from orchestrator.subjects.shares.top_folders import tend_top_folders
from orchestrator.subjects.shares.unknown_names import unknown_name_findings
from orchestrator.transport import Transport
from states.model.facts import ClusterFacts
from states.model.problem import Problem
from states.model.state_enums import Layer


async def share_findings(config: Config, transport: Transport, facts: ClusterFacts) -> list[Problem]:
    """Return the findings about the shares, for `check`. Their folders and names are not checked if no node serves the
    shares, because there are graver findings then."""
    found = [*newer_default_findings(config), *await announcer_findings(config, transport, facts)]
    found += unslowed_guess_findings(config)
    found += await close_to_strangers(config, transport, facts, mends=False)
    if node := _node_with_folders(facts):
        found += await unknown_name_findings(config, transport, node)
        found += await tend_top_folders(config, transport, node, mends=False)
        found += await small_attribute_findings(config, transport, node)
        found += await time_machine_findings(config, transport, facts, node)
    return found


async def finish_shares(config: Config, transport: Transport, facts: ClusterFacts) -> list[Problem]:
    """Mend the top folders of the shares, close Samba to strangers, and install the flushers and the announcers, at the
    end of `up`. Returns the problems to show to the user."""
    node = _node_with_folders(facts)
    tops = await tend_top_folders(config, transport, node, mends=True) if node else []
    left_open = await close_to_strangers(config, transport, facts, mends=True)
    flushers = await install_flushers(config, transport, facts)
    return [*tops, *left_open, *flushers, *await install_announcers(config, transport, facts)]


def _node_with_folders(facts: ClusterFacts) -> str:
    """Return a node that has the shares' folders, and on which no access to them would block; "" if there is none."""
    for node in facts.nodes:
        is_frozen = node.fencing or any(side.suspended for _, side in node.sides)
        if not is_frozen and any((one.kind, one.state) == ("shares", Layer.UP) for one in node.layers):
            return node.name
    return ""
