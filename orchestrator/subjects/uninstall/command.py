"""`orchestrate uninstall`."""

from __future__ import annotations

import json
from functools import partial
from pathlib import Path

import anyio
import click

from orchestrator.cli.busy_notice import run_with_notice_on_terminal
from orchestrator.cli.common import confirm_or_abort, connect_to_nodes, read_config, verbose_option
from orchestrator.cli.invocation import open_invocation
from orchestrator.config import Config
from orchestrator.errors import RefusedError
from orchestrator.subjects.uninstall import uninstall as work
from orchestrator.subjects.uninstall.afterwards import commands_to_mount, describe_uninstalling


@click.command()
@click.option("--plan", "only_plan", is_flag=True, help="Only show what would happen.")
@click.option("-y", "--yes", is_flag=True, help="Do not ask.")
@click.option("--json", "as_json", is_flag=True, help="Print the plan and the commands as JSON.")
@verbose_option
@click.pass_obj
def uninstall(obj: dict[str, Path | None], only_plan: bool, yes: bool, as_json: bool) -> int:
    """Stop the pair, and remove orchestrate from both nodes. All files stay.

    It shows its plan and asks first. At the end, it prints the commands that mount the files."""
    config = read_config(obj)
    run_with_notice_on_terminal("looking at the nodes", partial(_require_no_obstacle, config))
    node, plan = config.storage_nodes[0], describe_uninstalling(config)
    if not as_json:
        click.echo("\n".join(plan))
    if not only_plan:
        if not yes:
            confirm_or_abort("Stop the pair, and remove orchestrate?")
        with open_invocation(obj, config, quiet=as_json) as typed:
            anyio.run(work.uninstall, typed)
    commands = commands_to_mount(config, node)
    if as_json:
        click.echo(json.dumps({"plan": plan, "removed": not only_plan, "node": node, "commands": commands}))
    elif not only_plan:
        click.echo(
            f"It is removed from both nodes. To reach the files, type `drbdadm up all` on both nodes. Then, on {node} only:"
        )
        click.echo("\n".join(f"  {one}" for one in commands))
        click.echo("To serve them: orchestrate explain 'Leaving orchestrate'")
    return 0


async def _require_no_obstacle(config: Config) -> None:
    async with connect_to_nodes(config) as remote:
        if refused := await work.refuse_uninstalling(remote):
            raise RefusedError(refused)
