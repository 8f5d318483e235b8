"""`orchestrate init` for a pair that is rebuilt from its backup."""

from __future__ import annotations

import tomllib
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Any

import click
from attrs import evolve

from orchestrator.cli.busy_notice import run_with_notice_on_terminal
from orchestrator.cli.common import make_transport
from orchestrator.cli.init_new_pair import NewPairOptions, ask_about_pair, look_at_blank_servers
from orchestrator.config import load
from orchestrator.errors import ConfigError
from orchestrator.subjects.adoption.generate_config import SshDestination, ssh_only_config
from orchestrator.subjects.backup.backup_table import table_of_backups
from orchestrator.subjects.backup.init_from_sheet import (
    SHOWN_BACKUPS,
    addresses_of_clients,
    further_mounts,
    merge_configs,
    serves_on_both,
)
from orchestrator.subjects.backup.lost_pair import read_lost_pair, write_beside
from orchestrator.subjects.backup.nodes import BackupNodes
from orchestrator.subjects.backup.on_node.files import unpack
from orchestrator.subjects.backup.section import BackupSection
from orchestrator.subjects.preparation.new_config import remarks_on, render_new_pair
from states.model.size_format import format_size
from states.subjects.backup.restore import StoredBackup, shrinking_warning


def write_rebuilt_pair(
    path: Path, typed: Mapping[str, SshDestination], given: NewPairOptions, sheet: BackupSection, time: str | None
) -> list[str]:
    """Write the cluster.toml for two blank servers from the settings in a backup, and return remarks. `time`: of the
    backup; None for the newest. Raises ConfigError, StepFailedError and UserDeclinedError."""

    async def read() -> tuple[list[StoredBackup], StoredBackup, dict[str, Any]]:
        nodes = BackupNodes(make_transport(ssh_only_config(typed)), sheet)
        return await read_lost_pair(nodes, next(iter(typed)), time, partial(click.echo, err=True))

    stored, chosen, settings = run_with_notice_on_terminal("reading the backup", read)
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
        write_beside(path, name, content)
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
