"""What the owner is told before a service moves."""

from __future__ import annotations

from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import script_output
from orchestrator.subjects.clients.before_move import (
    OpenFiles,
    open_files_script,
    parse_open_files,
    protocols_of,
)
from states.model.facts import ClusterFacts
from states.model.state_enums import Layer


async def look_before_move(remote: NodeScriptRunner, service: str, to: str | None) -> tuple[ClusterFacts, OpenFiles]:
    """The nodes, and the files that clients have open on the node that the service is to leave."""
    section = remote.config.service[service]
    facts = await look_at_all_nodes(remote)
    node = next((one.name for one in facts.nodes if one.layer(f"units {service}").state is Layer.UP), None)
    if node is None:
        is_stopped = all(one.layer(f"units {service}").state is Layer.DOWN for one in facts.nodes)
        return facts, OpenFiles(unread=() if is_stopped else protocols_of(section))
    if node == to or not protocols_of(section):
        return facts, OpenFiles()
    text = await script_output(remote.transport, node, open_files_script(section), limit=15.0)
    return facts, parse_open_files(text, section)
