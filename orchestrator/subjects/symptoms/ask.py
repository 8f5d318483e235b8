"""Calls the functions of `look.sh` on nodes."""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence

from orchestrator.node_call import ask_each, script_output
from orchestrator.remote_command import CommandEffect
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport

SCRIPT = read_scripts("subjects/symptoms/look.sh")
LIMIT_SECONDS = 20.0
Calls = Sequence[tuple[str, ...]]


async def ask_node(
    transport: Transport, node: str, calls: Calls, effect: CommandEffect = CommandEffect.READ
) -> OutputSections:
    """What the calls print. An answer that is not whole has no sections."""
    if not calls:
        return OutputSections()
    script = "\n".join((SCRIPT, *map(shlex.join, calls), "end_symptoms"))
    sections = OutputSections.parse(await script_output(transport, node, script, effect=effect, limit=LIMIT_SECONDS))
    return sections if sections.whole else OutputSections()


async def ask_nodes(transport: Transport, calls: Mapping[str, Calls]) -> dict[str, OutputSections]:
    """The same on several nodes at once."""
    return await ask_each(calls, lambda node: ask_node(transport, node, calls[node]))
