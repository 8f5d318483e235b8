"""Shows how the nodes differ, before `move` and `drill`."""

from __future__ import annotations

import sys
from collections.abc import Collection
from functools import partial

import anyio
import click

from orchestrator.advice_output import finding_to_json
from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.common import connect_to_nodes
from orchestrator.config import Config
from orchestrator.render import print_findings
from orchestrator.subjects.comparison.run import MOST_SHOWN, compare_nodes
from states.model.facts import ClusterFacts
from states.model.problem import Problem


async def _compare(config: Config, facts: ClusterFacts, services: Collection[str], quiet: bool) -> tuple[Problem, ...]:
    async with connect_to_nodes(config) as remote:
        return await run_with_busy_notice(
            "Comparing the nodes", partial(compare_nodes, remote.transport, config, facts, services), quiet=quiet
        )


def warn_of_differences(
    config: Config, facts: ClusterFacts, services: Collection[str], *, quiet: bool = False
) -> list[dict[str, object]]:
    """Print them on stderr as `check` does, and return them for --json."""
    found = anyio.run(_compare, config, facts, services, quiet)
    if found and not quiet:
        print_findings(found[:MOST_SHOWN], sys.stderr)
    if len(found) > MOST_SHOWN and not quiet:
        click.echo(f"To see {len(found) - MOST_SHOWN} more: orchestrate check", err=True)
    return [finding_to_json(one, config.path) for one in found]
