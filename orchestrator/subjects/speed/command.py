"""`orchestrate speed`: measures a running pair, and names what limits it."""

from __future__ import annotations

import json
import sys
from pathlib import Path

import anyio
import click

from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.common import connect_to_nodes, read_config
from orchestrator.config import Config
from orchestrator.config.mount_options import options_for_shares
from orchestrator.errors import ConfigError
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.render import make_console, print_wrapped
from orchestrator.subjects.speed.measure import LOAD_SECONDS, SpeedTest, measure_caches
from orchestrator.subjects.speed.report import SpeedReport, why_unusual

MOUNT_SECONDS = 2 * LOAD_SECONDS + 4


@click.command()
@click.option(
    "--cache",
    "caches",
    multiple=True,
    metavar="[NODE=]DISK",
    help="Also say what this unused SSD would gain as a cache. Its contents stay as they are.",
)
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.pass_obj
def speed(obj: dict[str, Path | None], caches: tuple[str, ...], as_json: bool) -> int:
    """Measure how fast the pair writes, and say whether disks, link or settings are the limit.

    A node writes to a file without a name for about ten seconds, and clients are slower meanwhile. Samba and the
    clients' network are not measured."""
    config = read_config(obj)
    if not config.mounts:
        raise ConfigError(
            f"{config.path} names no mount, so there is no place to write to.\n"
            "  To describe one: orchestrate explain services"
        )
    reports, warnings = anyio.run(_measure, config, _caches_by_node(config, caches), as_json)
    if as_json:
        click.echo(json.dumps({"mounts": [one.to_json() for one in reports], "warnings": warnings}))
        return 0
    for warning in warnings:
        print_wrapped(make_console(sys.stderr), f"warning: {warning}")
    for line in (line for one in reports for line in one.lines()):
        print_wrapped(make_console(sys.stdout), line)
    return 0


def _caches_by_node(config: Config, typed: tuple[str, ...]) -> dict[str, str]:
    found: dict[str, str] = {}
    for node, _, disk in (one.rpartition("=") for one in typed):
        if node not in ("", *config.storage_nodes):
            raise ConfigError(f"--cache: one of {', '.join(config.storage_nodes)} was expected, found {node!r}")
        found |= dict.fromkeys([node] if node else config.storage_nodes, disk)
    return found


async def _measure(config: Config, caches: dict[str, str], quiet: bool) -> tuple[list[SpeedReport], list[str]]:
    reports = []
    async with connect_to_nodes(config) as remote:
        facts = await look_at_all_nodes(remote)
        flush_ms = await measure_caches(remote.transport, caches)
        for name, path in config.mounts.items():
            test = SpeedTest(remote.config, remote.transport, facts, name)
            found = await run_with_busy_notice(f"measuring {path}, about {MOUNT_SECONDS} s", test.run, quiet=quiet)
            reports.append(SpeedReport(path, found, "sync" in options_for_shares(config, name), flush_ms))
    return reports, list(why_unusual(config, facts))
