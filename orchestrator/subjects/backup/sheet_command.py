"""`orchestrate init` for a pair that is rebuilt from its backup."""

from __future__ import annotations

import tomllib
from collections.abc import Mapping
from functools import partial
from pathlib import Path, PurePosixPath
from typing import Any

import anyio
import click
from attrs import evolve

from orchestrator.cli.busy_notice import run_with_notice_on_terminal
from orchestrator.cli.common import make_transport
from orchestrator.cli.init_new_pair import NewPairOptions, ask_about_pair, look_at_blank_servers
from orchestrator.config import load
from orchestrator.durable_files import owner_only_umask
from orchestrator.errors import ConfigError, StepFailedError
from orchestrator.node import look
from orchestrator.node_call import call_node, output_of
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.adoption.generate_config import SshDestination, ssh_only_config
from orchestrator.subjects.backup.command import table_of_backups
from orchestrator.subjects.backup.init_from_sheet import (
    SHOWN_BACKUPS,
    addresses_of_clients,
    further_mounts,
    merge_configs,
    serves_on_both,
)
from orchestrator.subjects.backup.nodes import BackupNodes, NodeFailedError
from orchestrator.subjects.backup.on_node.files import unpack
from orchestrator.subjects.backup.section import BackupSection
from orchestrator.subjects.preparation.new_config import remarks_on, render_new_pair
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.size_format import format_size
from states.subjects.backup.causes import NOT_FOUND
from states.subjects.backup.restore import StoredBackup, shrinking_warning

INSTALL_SECONDS = 1800.0


def write_rebuilt_pair(
    path: Path, typed: Mapping[str, SshDestination], given: NewPairOptions, sheet: BackupSection, time: str | None
) -> list[str]:
    """Write the cluster.toml for two blank servers from the settings in a backup, and return remarks. `time`: of the
    backup; None for the newest. Raises ConfigError, StepFailedError and UserDeclinedError."""
    stored, chosen, settings = run_with_notice_on_terminal("reading the backup", partial(_read, typed, sheet, time))
    click.echo(f"The last backups of {chosen.cluster}:\n{table_of_backups(stored[-SHOWN_BACKUPS:])}", err=True)
    files, first = {name: unpack(text) for name, text in settings["files"].items()}, settings["first"]
    saved = tomllib.loads(files["cluster.toml"].decode())
    both_serve = serves_on_both(saved) and not given.witness if given.both_serve is None else given.both_serve
    given = evolve(given, both_serve=both_serve, name=given.name or saved["cluster"]["name"])
    servers = look_at_blank_servers(typed)
    if addresses := addresses_of_clients(saved):
        click.echo(f"The clients of the lost pair used {' and '.join(addresses)}.", err=True)
    pair = ask_about_pair(servers, typed, given, addresses)
    if (needed_kib := chosen.bytes.get(first, 0) / 1024) > pair.share_kib:
        sizes = f"the files need {format_size(needed_kib)}, and these disks leave {format_size(pair.share_kib)}"
        raise ConfigError(f"nothing was written, because {sizes}.\n  Put larger disks in. Then type the same again")
    former = path.with_suffix(".toml.before")
    files[former.name] = files.pop("cluster.toml")
    files[path.name] = merge_configs(
        render_new_pair(pair), saved, first, sheet, chosen.time, settings["place"]
    ).encode()
    for name, content in files.items():
        _write_beside(path, name, content)
    another = f"To choose another one, delete {path} and {former}, and type `init` with --backup TIME."
    remarks = [f"The lost pair's settings are in {former}, for you to compare. No command reads that file."]
    remarks.append(f"`up` will restore the backup of {chosen.time}. {another}")
    remarks += filter(None, [shrinking_warning(stored, chosen)])
    if further := further_mounts(saved, first):
        remarks.append(f"Before `up`, add {', '.join(further)} with its disk and shares, as in {former}.")
    try:
        load(path)
    except ConfigError as error:
        remarks.append(f"Before `up`, correct what does not fit the new servers:\n{error}")
    return [*remarks, *remarks_on(pair)]


def _write_beside(path: Path, name: str, content: bytes) -> None:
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


async def _read(
    typed: Mapping[str, SshDestination], sheet: BackupSection, time: str | None
) -> tuple[list[StoredBackup], StoredBackup, dict[str, Any]]:
    """All backups, the chosen one, and its settings."""
    node, nodes = next(iter(typed)), BackupNodes(make_transport(ssh_only_config(typed)), sheet)
    try:
        listed = await _list_backups(nodes, node)
        chosen = next((one for one in reversed(listed) if time in (None, one.time)), None)
        if chosen is None:
            has = f"It has:\n{table_of_backups(list(listed))}" if listed else "Check the repository on the sheet"
            raise ConfigError(f"the repository has no complete backup{f' of {time}' if time else ''}.\n  {has}")
        return list(listed), chosen, await nodes.call(node, "the restore", "read_settings", backup=listed[chosen])
    finally:
        with anyio.CancelScope(shield=True), anyio.move_on_after(5):
            await nodes.transport.aclose()


async def _list_backups(nodes: BackupNodes, node: str) -> dict[StoredBackup, dict[str, Any]]:
    try:
        return await nodes.list_backups(node)
    except NodeFailedError as error:
        if error.failure.code != NOT_FOUND:
            raise
    click.echo(f"Installing restic on {node}, to read the backup.", err=True)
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
