"""What verifies have found so far, as the journal and the nodes keep it."""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Iterable
from pathlib import Path

from attrs import asdict, define, evolve, field

from orchestrator.errors import StepFailedError
from orchestrator.node import look
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import ask_each, script_output
from orchestrator.remote_command import CommandEffect
from orchestrator.run.journal import parse_line_if_intact
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.verify_record import VerifyRecord, VerifyResult, parse_verify_record

# Reads and writes what the nodes keep about verifies, so that every machine and every supervisor knows the same.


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


VERIFIED_RECORD_MARKER = b'"verified"'


@define
class VerifyResultReader:
    """`last`: of each resource the last verify that came to its end. Reads on where it had stopped."""

    path: Path
    last: dict[str, VerifyResult] = field(factory=dict)
    _offset: int = 0
    _inode: int = 0

    def read_new_records(self) -> None:
        """Take in what the journal has by now; a line that is still being written waits for the next time. Raises
        OSError."""
        if not self.path.exists():
            return
        with self.path.open("rb") as file:
            now = os.fstat(file.fileno())
            if now.st_ino != self._inode or now.st_size < self._offset:
                # a run has put the journal aside, or somebody has moved it away
                self._inode, self._offset = (
                    now.st_ino,
                    0,
                )
            file.seek(self._offset)
            for line in file:
                if not line.endswith(b"\n"):
                    return
                self._offset += len(line)
                record = parse_line_if_intact(line) if VERIFIED_RECORD_MARKER in line else None
                if record is not None and record["kind"] == "verified" and record["finished"]:
                    self.last[record["resource"]] = VerifyResult(
                        record["resource"], record["at"], record["node"], record["blocks"], record.get("generation", "")
                    )
