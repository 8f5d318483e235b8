"""Keeps a new GFS2 away from a kernel that leaks memory."""

from __future__ import annotations

from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.next_kernel import fetch_next_kernels
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import ask_each, script_output
from states.health.next_kernel import HARM, RULE, advise_other_kernel, leaks
from states.model.goal import Refused
from states.model.state_enums import MetadataState

KERNEL_AND_USE = "cat /proc/sys/kernel/osrelease; ! grep -qs '^[^#].*[[:space:]]gfs2[[:space:]]' /etc/fstab /proc/mounts || echo used"


async def refuse_leaking_kernel(remote: NodeScriptRunner) -> Refused | None:
    """Return a refusal if a node of a new pair runs such a kernel, or boots one next. A pair that has served, or may
    have, must still start."""
    config = remote.config
    if not config.refuses_leaking_kernels:
        return None
    said = await ask_each(config.storage_nodes, lambda node: script_output(remote.transport, node, KERNEL_AND_USE))
    if any(len(text.split()) != 1 for text in said.values()):
        return None
    seen = [f"{node} runs Linux {text.strip()}" for node, text in said.items() if leaks(text)] or [
        f"{one.node} boots Linux {one.release} next"
        for one in await fetch_next_kernels(remote, config.storage_nodes)
        if leaks(one.release)
    ]
    if not seen:
        return None
    sides = (side for node in (await look_at_all_nodes(remote)).nodes for _, side in node.sides)
    if any(side.configured or side.volume.metadata is MetadataState.VALID for side in sides):
        return None
    advice = advise_other_kernel("boot both nodes with another kernel")
    return Refused(RULE, "make a GFS2", f"{seen[0]}, which {HARM}", advice)
