"""Calls `fsck.sh` on a node."""

from __future__ import annotations

from enum import Enum

from attrs import frozen

from orchestrator.node_call import NodeShell
from orchestrator.run.job_records import JOB_SCRIPT
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.text.sanitize import sanitize_text
from orchestrator.transport import Transport

SCRIPT = f"{JOB_SCRIPT}\n{read_scripts('subjects/fsck/fsck.sh')}"
FSCK_SECONDS = 14 * 86400.0


class FsckVerdict(Enum):
    """What the checker has found."""

    CLEAN = "clean"
    CORRECTED = "corrected"
    DAMAGED = "damaged"


@frozen
class Checked:
    """The result for one file system. `said`: the last lines of the checker."""

    mount: str
    node: str
    verdict: FsckVerdict
    said: str


async def run_checker(transport: Transport, node: str, mount: str, *call: str) -> Checked:
    """Raises StepFailedError if the checker could not do its work."""
    printed = await NodeShell(transport, node, SCRIPT).call(f"check {mount}", *call, limit=FSCK_SECONDS)
    *lines, verdict = printed.splitlines()
    return Checked(mount, node, FsckVerdict(verdict), "\n".join(sanitize_text(line) for line in lines if line.strip()))
