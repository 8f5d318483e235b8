"""`orchestrate rebuild-pool`: makes a node's failed thin pool again, from the other node."""

from __future__ import annotations

import sys
from pathlib import Path

import anyio
import click

from orchestrator.cli import completers
from orchestrator.cli.common import confirm_or_abort, require_storage_node, verbose_option
from orchestrator.cli.invocation import open_invocation
from orchestrator.config import Config
from orchestrator.render import make_console, print_wrapped
from orchestrator.subjects.disk.job import work_on_disks
from orchestrator.subjects.up_down.command import print_run_outcome
from orchestrator.subjects.up_down.restart import roll
from orchestrator.subjects.versions.command import json_option, open_pair, read_versions_config, yes_option
from orchestrator.subjects.versions.failed_pool import PoolRebuild, plan_rebuild
from orchestrator.subjects.versions.paths import format_time
from states.subjects.versions.failed_pool import PoolOnDisk


@click.command()
@click.argument("node", shell_complete=completers.complete_node_names)
@yes_option
@json_option
@verbose_option
@click.pass_obj
def rebuild_pool(obj: dict[str, Path | None], node: str, yes: bool, as_json: bool) -> int:
    """Erase the failed thin pool of NODE, make it again, and copy the data from the other node.

    That is also the way to replace one of several disks, or a cache.

    The other node has to serve from a good copy, and keeps serving. The previous versions on NODE are lost. It asks
    first. After an interruption, type the same again."""
    config, _ = read_versions_config(obj)
    require_storage_node(config, node)
    rebuild = anyio.run(_plan, config, node)
    if rebuild.erased is not None:
        print_wrapped(make_console(sys.stderr), _describe(rebuild, rebuild.erased))
        if not yes:
            confirm_or_abort(f"Erase the pool on {node}?")
    with open_invocation(obj, config, quiet=False) as typed:
        outcome = anyio.run(work_on_disks, typed, roll(typed, rebuild.request).outcome)  # it may lack its cache
    print_run_outcome(config, *outcome, as_json=as_json, quiet=False, more={"lost_versions": rebuild.lost})
    return 0


async def _plan(config: Config, node: str) -> PoolRebuild:
    async with open_pair(config) as pair:
        return await plan_rebuild(pair, node)


def _describe(rebuild: PoolRebuild, pool: PoolOnDisk) -> str:
    lost = ", ".join(map(format_time, rebuild.lost)) or "none"
    return (
        f"The thin pool on {pool.node} has failed: {rebuild.evidence}\n"
        f"Its copy of the files is erased, and made again from the other node, which keeps serving.\n"
        f"If {pool.node} served alone before its pool failed, what it wrote then is lost. To keep that, repair the pool "
        f"instead: orchestrate explain 'Repairing a pool'\n"
        f"Its previous versions are erased, too, and are not copied back: {len(pool.versions)}\n"
        f"Of those, the other node lacks: {lost}"
    )
