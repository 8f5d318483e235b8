"""Reads and writes what the nodes keep about verifies, so that every machine and every supervisor knows the same."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable

from attrs import asdict, evolve

from orchestrator.errors import StepFailedError
from orchestrator.node import look
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import ask_each, script_output
from orchestrator.remote_command import CommandEffect
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from states.subjects.verify.record import VerifyRecord, parse_verify_record

SCRIPT = "\n".join((look.SCRIPT, read_scripts("node/lease.sh", "node/records.sh", "subjects/verify/records.sh")))


async def read_verify_records(remote: NodeScriptRunner, nodes: Iterable[str]) -> dict[str, VerifyRecord] | None:
    """The newest record of each resource on these nodes, an empty one if they have none. None if no node answers."""
    answers = await _run_on_nodes(remote, nodes, ("show_verified",), CommandEffect.READ)
    if not answers:
        return None
    return {
        name: max(
            (parse_verify_record(name, answers[node].get(f"verified {name}") or "") for node in sorted(answers)),
            key=lambda one: one.serial,
        )
        for name in remote.config.resource
    }


async def change_verify_record(
    remote: NodeScriptRunner, nodes: tuple[str, ...], resource: str, change: Callable[[VerifyRecord], VerifyRecord]
) -> VerifyRecord:
    """Change the newest record, and write it to these nodes. Raises StepFailedError if none of them has taken it."""
    records = await read_verify_records(remote, nodes)
    if records is not None:
        new = evolve(change(records[resource]), serial=records[resource].serial + 1)
        call = ("keep_verified", resource, json.dumps(asdict(new)))
        if await _run_on_nodes(remote, nodes, call, CommandEffect.IDEMPOTENT):
            return new
    raise StepFailedError(
        f"The verify of {resource} could not be recorded in /var/lib/orchestrate on {' or '.join(nodes)}.\n"
        "  next: orchestrate status"
    )


async def _run_on_nodes(
    remote: NodeScriptRunner, nodes: Iterable[str], call: tuple[str, ...], effect: CommandEffect
) -> dict[str, OutputSections]:
    """The answers of the nodes on which the function came to its end."""
    said = await ask_each(
        nodes, lambda node: script_output(remote.transport, node, SCRIPT, call, effect=effect, limit=20.0)
    )
    answers = {node: OutputSections.parse(text) for node, text in said.items()}
    return {node: sections for node, sections in answers.items() if sections.whole}
