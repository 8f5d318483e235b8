"""Finds what limits DRBD's fence handler on a node. The script there is `look_fence_handler.sh`."""

from __future__ import annotations

import re

from orchestrator.node import look
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import script_output
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from states.health.fence_handler_limits import KERNEL_DOMAIN, FenceHandlerLimits

SCRIPT = read_scripts("node/look_fence_handler.sh")


async def fetch_fence_handler_limits(remote: NodeScriptRunner, node: str) -> FenceHandlerLimits:
    """The node is asked only if a resource has a handler."""
    config = remote.config
    if all(config.wanted_resource_state(name).fencing == "dont-care" for name in config.resource):
        return FenceHandlerLimits(node)
    script = f"{look.SCRIPT}\n{SCRIPT}\nlook_fence_handler ''"
    return parse_fence_handler_limits(node, await script_output(remote.transport, node, script, limit=60.0))


def parse_fence_handler_limits(node: str, text: str) -> FenceHandlerLimits:
    """From the output of the script."""
    sections = OutputSections.parse(text)
    limits = re.findall(r"(?m)^\s*0*([1-9][0-9]{0,8})\s*;(.*)$", sections.get("limits") or "")
    domain = ""
    if (context := sections.get("context")) is not None:
        found = re.search(r":(\w+_t)\b", context)
        domain = found[1] if found else KERNEL_DOMAIN
    permissive = f"permissive_{domain}" in (sections.get("modules") or "").split()
    return FenceHandlerLimits(
        node, sections.whole, tuple((file, int(seconds)) for seconds, file in limits), "" if permissive else domain
    )
