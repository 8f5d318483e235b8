"""`orchestrate status --plugin`: a check for Nagios, Icinga, Checkmk and Zabbix.

Whatever goes wrong is UNKNOWN, because these programs read our usual exit codes 1 and 2 as WARNING and CRITICAL.
"""

from __future__ import annotations

import time
from pathlib import Path

import anyio
import click
from attrs import evolve

from orchestrator.cli.common import complete_config_from_nodes
from orchestrator.cli.impatient_look import ImpatientLook
from orchestrator.cli.overview import Overview, row_from_error, row_from_facts
from orchestrator.config import Config
from orchestrator.config.folder import is_folder
from orchestrator.render.overview import ClusterRow, worst_first
from orchestrator.render.plugin_line import PLUGIN_EXIT_CODES, cluster_plugin_line, folder_plugin_line, plugin_line
from states.model.facts import ClusterFacts
from states.watch.cluster_health import ClusterHealth, HealthLevel

TIMEOUT_SECONDS = 30.0
"""Nagios and Icinga end a plugin after 60 s."""
FIRST_LOOK_SHARE = 0.6
"""Of the time limit. The rest is for a second look at the nodes that answer, and for the checks of services."""


def run_plugin(path: Path, timeout: float | None) -> int:
    """Print the line for a file or a folder, and return the plugin's exit code."""
    began = time.monotonic()
    try:
        overview = Overview.read(path)
        seen = anyio.run(_ask_within, overview, timeout or TIMEOUT_SECONDS)
        rows, seconds = worst_first(overview.rows.values()), time.monotonic() - began
        line = (
            folder_plugin_line(rows, seconds)
            if is_folder(path)
            else cluster_plugin_line(rows[0], seen.get(path), seconds)
        )
    except Exception as error:  # noqa: BLE001 - a bug has to be UNKNOWN: its exit code 1 would mean WARNING
        return print_unknown(f"{path}: {row_from_error(path, '', error).summary}")
    click.echo(line)
    return PLUGIN_EXIT_CODES[rows[0].health.level]


def print_unknown(why: str) -> int:
    """Print that there is no result, and return the exit code for that."""
    click.echo(plugin_line(HealthLevel.UNKNOWN, why))
    return PLUGIN_EXIT_CODES[HealthLevel.UNKNOWN]


async def _ask_within(overview: Overview, seconds: float) -> dict[Path, ClusterFacts]:
    """Give every cluster its row within `seconds`. Returns the facts of each cluster whose facts were read in time."""
    seen: dict[Path, ClusterFacts] = {}

    async def make_row(written: Config) -> ClusterRow:
        config = await complete_config_from_nodes(written)
        look = ImpatientLook(config, FIRST_LOOK_SHARE * seconds)
        seen[config.path] = await look.read_facts()
        row = row_from_facts(config, seen[config.path], probed=look.probed)
        if look.unanswered and row.health.level is HealthLevel.OK:
            why = f"not checked, because a node did not answer: {', '.join(look.unanswered)}"
            return evolve(row, health=evolve(row.health, level=HealthLevel.UNKNOWN, summary=why))
        return row

    with anyio.move_on_after(seconds):
        await overview.ask_all(make_row)
    late = ClusterHealth(HealthLevel.UNKNOWN, f"no result within {seconds:g} s")
    for config in overview.waiting:
        overview.rows[config.path] = ClusterRow(config.path, config.cluster.name, late)
    return seen
