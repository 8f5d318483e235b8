"""`orchestrate wipe`: gives up what is on a used disk."""

from __future__ import annotations

import json
from pathlib import Path

import anyio
import click

from orchestrator.cli import completers
from orchestrator.cli.common import (
    confirm_or_abort,
    connect_and_look_at_nodes,
    read_config,
    require_known_resource,
    require_storage_node,
)
from orchestrator.cli.invocation import open_invocation
from orchestrator.config import Config
from orchestrator.errors import ConfigError
from orchestrator.subjects.growth.wipe import DiskToWipe, disks_to_wipe, wipe_disks
from orchestrator.subjects.up_down.invocation import Invocation
from states.model.step_kinds import NamedDisk


@click.command()
@click.argument("resource", shell_complete=completers.complete_resource_names)
@click.argument("nodes", metavar="NODE...", nargs=-1, required=True, shell_complete=completers.complete_node_names)
@click.option("--yes", is_flag=True, help="Do not ask before the disks are wiped.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.pass_obj
def wipe(obj: dict[str, Path | None], resource: str, nodes: tuple[str, ...], yes: bool, as_json: bool) -> int:
    """Give up what is on the disk of RESOURCE on each NODE, so that `up` takes it as blank.

    It takes seconds at any size, and is no secure erase. It refuses a disk that is in use or has DRBD's metadata.
    RESOURCE/1 names one of several volumes."""
    config = read_config(obj)
    name, _, number = resource.partition("/")
    require_known_resource(config, name)
    for node in nodes:
        require_storage_node(config, node)
    volume = _require_volume(config, name, number, nodes[0])
    disks = disks_to_wipe(config, anyio.run(connect_and_look_at_nodes, config), name, volume, nodes)
    for disk in disks:
        click.echo(str(disk), err=as_json)
    if used := [disk for disk in disks if not disk.blank]:
        if not yes:
            confirm_or_abort(f"All data on {'this disk' if len(used) == 1 else 'these disks'} will be lost. Wipe?")
        with open_invocation(obj, config, quiet=False) as typed:
            anyio.run(_wipe_disks, typed, used)
        click.echo(f"{'The disk is' if len(used) == 1 else 'The disks are'} blank.", err=as_json)
    if as_json:
        listed = [
            {"node": disk.step.node, "disk": disk.step.arguments(NamedDisk).path, "wiped": not disk.blank}
            for disk in disks
        ]
        click.echo(json.dumps({"resource": resource, "disks": listed}))
    return 0


def _require_volume(config: Config, resource: str, typed: str, node: str) -> int | None:
    """The number of the volume; None if the resource has only one. Raises ConfigError."""
    numbers = [str(one.number) for one in config.resource_placement(resource, node).volumes]
    if len(numbers) == 1 and typed in ("", *numbers):
        return None
    if typed not in numbers:
        raise ConfigError(f"name one volume of {resource}: {', '.join(f'{resource}/{one}' for one in numbers)}")
    return int(typed)


async def _wipe_disks(typed: Invocation, disks: list[DiskToWipe]) -> None:
    with typed.screen:
        async with typed.connect() as remote:
            await wipe_disks(remote, typed.journal, disks, typed.holder, typed.new_run_id(), typed.screen)
