"""Frees files by ending the sessions that hold them. The script on the nodes is `free.sh`."""

from __future__ import annotations

from collections.abc import Iterable

from orchestrator.node_call import NodeShell
from orchestrator.subjects.clients.choose import owner_files_of
from orchestrator.subjects.clients.look import SMB, HeldFile, Session
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport

SCRIPT = read_scripts("subjects/clients/free.sh")
MOST_OWNER_FILES = 200


async def end_session(transport: Transport, session: Session) -> None:
    """End a session on its own node, and wait until it has ended. Raises StepFailedError."""
    call = "end_smb_session" if session.protocol == SMB else "end_nfs_session"
    shell = NodeShell(transport, session.node, SCRIPT)
    await shell.call("end the session", call, session.key.rpartition(":")[2], limit=60.0)


async def owner_files_left(transport: Transport, node: str, files: Iterable[HeldFile]) -> list[str]:
    """Return the owner files that office programs have left beside these files. Raises StepFailedError."""
    paths = list(dict.fromkeys(path for one in files for path in owner_files_of(one.path)))[:MOST_OWNER_FILES]
    said = await NodeShell(transport, node, SCRIPT).call("look for owner files", "print_existing", *paths, limit=30.0)
    return [path for path in paths if path in said.split("\0")]
