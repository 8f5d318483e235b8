"""Takes snapshots while the file systems above them are frozen. The script on the node is `freeze.sh`."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence

from orchestrator.errors import failure
from orchestrator.node_call import NodeShell
from orchestrator.text.read_shell_scripts import read_scripts

SCRIPT = read_scripts("subjects/snapshots/freeze.sh")
FREEZE_SECONDS = 20
"""The limit for a command that has no option for it. Well below the minute after which Windows gives a server up."""
WHEN_LESS_BUSY = "type the same again when the nodes are less busy"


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
