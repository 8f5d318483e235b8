"""Keeps on each node that a file system has met damage, until a check has passed. A reboot empties the kernel's log."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Sequence

from attrs import asdict

from orchestrator.node_call import NodeShell, ask_each
from orchestrator.subjects.symptoms.kernel_lines import SCRIPT, Line
from orchestrator.transport import Transport
from states.subjects.symptoms.facts import FileSystemErrors

BEGUN, PASSED = "orchestrate: drbd {}: a check begins", "orchestrate: drbd {}: the check has passed"


def lines_since_passed_check(lines: Sequence[Line], resource: str) -> Sequence[Line]:
    """Return the kernel's lines after the beginning of the last check that has passed."""
    begun = first = 0
    for number, (_, words) in enumerate(lines):
        if words == BEGUN.format(resource):
            begun = number
        elif words == PASSED.format(resource):
            first = begun
    return lines[first:]


def parse_recorded_damage(text: str) -> Iterator[FileSystemErrors]:
    """Each record is one line, and is written whole or not at all."""
    return (FileSystemErrors(**json.loads(line)) for line in text.splitlines() if line)


async def record_damage(transport: Transport, nodes: Iterable[str], found: FileSystemErrors) -> None:
    """Raises StepFailedError."""
    call = "record_damage", found.resource, json.dumps(asdict(found))
    await _call_on_each(transport, nodes, "record the damage of its file system", *call)


async def begin_check(transport: Transport, nodes: Iterable[str], resource: str) -> None:
    """Mark the kernel's log, because a check cannot know of later damage. Raises StepFailedError."""
    await _call_on_each(transport, nodes, "write to its kernel's log", "mark_kernel_log", BEGUN.format(resource))


async def forget_damage(transport: Transport, nodes: Iterable[str], resource: str) -> None:
    """The check has passed. Raises StepFailedError."""
    await _call_on_each(transport, nodes, "end the alarm", "forget_damage", resource, PASSED.format(resource))


async def _call_on_each(transport: Transport, nodes: Iterable[str], what: str, *call: str) -> None:
    await ask_each(nodes, lambda node: NodeShell(transport, node, SCRIPT).call(what, *call, limit=30))
