"""Reads the settings of a lost pair from its backup, through a blank server."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path, PurePosixPath
from typing import Any

import anyio

from orchestrator.durable_files import owner_only_umask
from orchestrator.errors import ConfigError, StepFailedError
from orchestrator.node import look
from orchestrator.node_call import call_node, output_of
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.backup.backup_table import table_of_backups
from orchestrator.subjects.backup.nodes import BackupNodes, NodeFailedError
from orchestrator.text.read_shell_scripts import read_scripts
from states.subjects.backup.causes import NOT_FOUND
from states.subjects.backup.restore import StoredBackup

INSTALL_SECONDS = 1800.0


def write_beside(path: Path, name: str, content: bytes) -> None:
    """Write a file from the backup into the folder of `path`, unless that file exists. A file that may be a program is
    made executable."""
    place = path.parent / name
    if ".." in PurePosixPath(name).parts or place.exists():
        return
    try:
        with owner_only_umask():
            place.parent.mkdir(parents=True, exist_ok=True)
            place.write_bytes(content)
        place.chmod(0o600 if name.startswith((path.stem, "files/")) else 0o700)
    except OSError as error:
        raise ConfigError(f"{place} cannot be written: {error.strerror}") from error


async def read_lost_pair(
    nodes: BackupNodes, node: str, time: str | None, tell: Callable[[str], None]
) -> tuple[list[StoredBackup], StoredBackup, dict[str, Any]]:
    """Return all backups, the chosen one, and its settings. It closes the connection. Raises ConfigError and
    StepFailedError."""
    try:
        listed = await _list_backups(nodes, node, tell)
        chosen = next((one for one in reversed(listed) if time in (None, one.time)), None)
        if chosen is None:
            has = f"It has:\n{table_of_backups(list(listed))}" if listed else "Check the repository on the sheet"
            raise ConfigError(f"the repository has no complete backup{f' of {time}' if time else ''}.\n  {has}")
        return list(listed), chosen, await nodes.call(node, "the restore", "read_settings", backup=listed[chosen])
    finally:
        with anyio.CancelScope(shield=True), anyio.move_on_after(5):
            await nodes.transport.aclose()


async def _list_backups(
    nodes: BackupNodes, node: str, tell: Callable[[str], None]
) -> dict[StoredBackup, dict[str, Any]]:
    try:
        return await nodes.list_backups(node)
    except NodeFailedError as error:
        if error.failure.code != NOT_FOUND:
            raise
    tell(f"Installing restic on {node}, to read the backup.")
    functions = f"{look.SCRIPT}\n{read_scripts('subjects/preparation/steps.sh')}"
    call = ("install_packages", "", "restic", "python3")
    outcome = await call_node(
        nodes.transport, node, functions, call, effect=CommandEffect.IDEMPOTENT, limit=INSTALL_SECONDS
    )
    if output_of(outcome) is None:
        raise StepFailedError(
            f"{node} could not install restic and python3.\n"
            "  next: read /var/log/orchestrate-packages.log there, and install them. Then type the same again"
        )
    return await nodes.list_backups(node)
