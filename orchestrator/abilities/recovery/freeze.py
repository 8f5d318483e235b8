"""Takes snapshots while the file systems above them are frozen. The script on the node is `freeze.sh`."""

from __future__ import annotations

import shlex
from collections.abc import Awaitable, Callable, Sequence

from attrs import frozen

from orchestrator.abilities.recovery.node_disk import describe_outcome
from orchestrator.errors import StepFailedError
from orchestrator.node_call import task_after_failure
from orchestrator.remote_command import Command, CommandEffect
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited, Transport

SCRIPT = read_scripts("abilities/recovery/freeze.sh")
FREEZE_SECONDS = 20
"""The limit for a command that has no option for it. Well below the minute after which Windows gives a server up."""
WHEN_LESS_BUSY = "type the same again when the nodes are less busy"


def failure(what: str, seen: str, then: str) -> StepFailedError:
    """Return an error whose message says what is wrong, what was seen, and what to do next."""
    return StepFailedError(f"{what}.\n  seen: {seen}\n  next: {then}")


@frozen
class NodeShell:
    """The functions of `script` on one node."""

    transport: Transport
    node: str
    script: str

    async def call(self, what: str, *call: str, limit: float = 180.0, stdin: bytes | None = None) -> str:
        """Call a function of the script, and return what it prints. Raises StepFailedError, which says that the node
        could not `what`."""
        argv = ("sh", "-c", f"{self.script}\n{shlex.join(call)}")
        outcome = await self.transport.run(Command(self.node, argv, CommandEffect.IDEMPOTENT, limit, stdin=stdin))
        if not isinstance(outcome, CommandExited):
            seen = describe_outcome(outcome)
        elif outcome.code:
            seen = " ".join(decode_and_sanitize(outcome.stderr or outcome.stdout).split()) or f"exit {outcome.code}"
        else:
            return outcome.stdout.decode(errors="surrogateescape")
        task = task_after_failure(self.node, outcome, seen)
        raise failure(f"{self.node} could not {what}", seen, f"{task}. Then type the same again")


async def while_frozen(
    primary: NodeShell, mounts: Sequence[str], limit: int, take: Callable[[], Awaitable[object]], then: str
) -> float:
    """Freeze the mounts, run `take`, thaw them, and return the seconds for which they were frozen. The node thaws by
    itself after `limit` seconds, and that raises StepFailedError with the advice `then`. After any error, the caller
    should call `thaw`."""
    await primary.call("freeze its file system", "freeze", str(limit), *mounts, limit=600.0)
    await take()
    *verdicts, times = (await primary.call("thaw its file system", "thaw")).splitlines() or [""]
    if [line.partition(" ")[0] for line in verdicts] != ["held"] * len(mounts):
        seen = f"{primary.node} thawed before the snapshot was taken ({'; '.join(map(str.strip, verdicts))})"
        raise failure("The snapshot is not consistent", seen, then)
    began, ended = map(float, times.split())
    return ended - began
