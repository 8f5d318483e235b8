"""Has the nodes rehearse at the end of `up`, so that its last lines say whether the pair is ready."""

from __future__ import annotations

from functools import partial

import anyio

from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import run_program
from orchestrator.remote_command import CommandEffect
from orchestrator.text.node_records import RECORD_PATHS
from states.diagnosis.take_over_doubts import doubt_about_next_boot, doubt_about_take_over
from states.model.facts import ClusterFacts

WAIT_SECONDS = 120.0
ASK_AND_WAIT = 'true >"$0" && while [ -e "$0" ]; do sleep 0.3; done'


def nodes_to_rehearse(facts: ClusterFacts) -> list[str]:
    """Return the nodes of a connected pair that have no result yet, or a bad one."""
    whole = all(node.reachable and all(side.connected for _, side in node.sides) for node in facts.nodes)
    return [node.name for node in facts.nodes if whole and (doubt_about_take_over(node) or doubt_about_next_boot(node))]


async def rehearse_now(remote: NodeScriptRunner, nodes: list[str]) -> None:
    """Ask the nodes to rehearse, and wait until they have finished, for at most WAIT_SECONDS. The next look has the
    result."""
    argv = ("sh", "-c", ASK_AND_WAIT, RECORD_PATHS["REHEARSAL_WANTED_FILE"])
    async with anyio.create_task_group() as group:
        for node in nodes:
            group.start_soon(
                partial(run_program, remote.transport, node, argv, effect=CommandEffect.IDEMPOTENT, limit=WAIT_SECONDS)
            )
