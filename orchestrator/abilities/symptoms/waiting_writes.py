"""Measures whether the writes to a resource complete, and for which disk they wait."""

from __future__ import annotations

import anyio

from orchestrator.abilities.symptoms.ask import ask_node
from orchestrator.abilities.symptoms.kernel_lines import lines_of_last, parse_kernel_lines
from orchestrator.node.script_runner import NodeScriptRunner
from states.abilities.symptoms.facts import STALL_SECONDS, WaitingWrites
from states.model.facts import ClusterFacts

QUOTED_SECONDS = 300.0
POLLS = 4 * STALL_SECONDS


async def find_waiting_writes(
    remote: NodeScriptRunner, facts: ClusterFacts, busy: list[tuple[str, str, int]]
) -> list[tuple[str, WaitingWrites]]:
    """Those of the first volume that stands still, with their nodes. `busy`: node, resource and number of each volume
    that has had writes under way."""
    found: list[tuple[str, WaitingWrites]] = []

    async def measure(node: str, resource: str, device: str, disk: str) -> None:
        answer = await ask_node(remote.transport, node, [("show_if_writes_wait", str(POLLS), device)])
        if (log := answer.get("waits")) is not None:
            said = lines_of_last(QUOTED_SECONDS, [*parse_kernel_lines(log), (answer.ended, "")])
            found.append((node, WaitingWrites(resource, disk, "; ".join(said))))

    for writer, name, number in busy:
        if found or facts.node(writer).side(name).suspended:
            continue
        async with anyio.create_task_group() as group:
            for node in (one for one in remote.config.storage_nodes if facts.node(one).reachable):
                volume = remote.config.resource_placement(name, node).volume_by_number(number)
                group.start_soon(measure, node, name, volume.disk, volume.disk)
                if node == writer:
                    group.start_soon(measure, node, name, f"drbd{volume.minor}", "")
    return found
