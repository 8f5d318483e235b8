"""`orchestrate speed`: measures a running pair, and names what limits it."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from pathlib import Path

import anyio
import click
from attrs import Factory, asdict, frozen

from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.common import connect_to_nodes, read_config
from orchestrator.config import Config
from orchestrator.config.mount_options import options_for_shares
from orchestrator.errors import ConfigError
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node_call import ask_each
from orchestrator.render import make_console, print_wrapped
from orchestrator.subjects.speed.measure import LOAD_SECONDS, Measurement, SpeedTest, measure_flush_ms
from states.health.resync_summary import running_resyncs
from states.model.facts import ClusterFacts
from states.model.state_enums import Direction
from states.subjects.speed.limits import Limit, Load, Verdict, describe_cache, judge, ms_with_cache

MOUNT_SECONDS = 2 * LOAD_SECONDS + 4


@frozen
class SpeedReport:
    """The measurement of one mount, judged and ready to print."""

    path: str
    found: Measurement
    shares_need_sync: bool
    cache_flush_ms: dict[str, float] = Factory(dict)

    def _verdict(self, load: Load) -> Verdict:
        return judge(load, is_mounted_sync="sync" in self.found.mount.options, shares_need_sync=self.shares_need_sync)

    def lines(self) -> Iterator[str]:
        """Yield the figures, each load's limit, and what would help."""
        small, large = self.found.small, self.found.large
        yield f"{self.path}, written on {self.found.node}:"
        yield f"  A small write is on the disks after {1000 * small.seconds / small.writes:.1f} ms."
        yield _limit_line(self._verdict(small))
        yield f"  A large file is written at {large.written_bytes / large.seconds / (1 << 20):.1f} MiB/s."
        yield _limit_line(self._verdict(large))
        for disk in small.disks:
            if disk.flush_ms is not None:
                yield f"  A flush of {disk.name} on {disk.node} takes {disk.flush_ms:.1f} ms."
            elif disk.write_through_ms is not None:
                yield f"  A write to {disk.name} on {disk.node} takes {disk.write_through_ms:.1f} ms, without a cache."
        if (round_trip := self.found.mount.round_trip_ms) is not None:
            yield f"  A round trip to the other node takes {round_trip:.1f} ms."
        if self.cache_flush_ms:
            yield from describe_cache(small, self.cache_flush_ms)
        else:
            yield from filter(None, dict.fromkeys(self._verdict(load).remedy for load in (small, large)))

    def to_json(self) -> dict[str, object]:
        """Return the same for `--json`."""
        loads = {"small": self.found.small, "large": self.found.large}
        judged = {name: asdict(load) | asdict(self._verdict(load)) for name, load in loads.items()}
        if self.cache_flush_ms:
            small_ms = ms_with_cache(self.found.small, max(self.cache_flush_ms.values()))
            judged["cache"] = {"flush_ms": self.cache_flush_ms, "small_write_ms": small_ms}
        return {"mount": self.path, "node": self.found.node, "round_trip_ms": self.found.mount.round_trip_ms, **judged}


def _limit_line(verdict: Verdict) -> str:
    limit = "not known" if verdict.limit is Limit.UNKNOWN else f"the {verdict.limit}"
    return f"    The limit is {limit}: {verdict.seen}."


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
        flush_ms = await ask_each(caches, lambda node: measure_flush_ms(remote.transport, node, caches[node]))
        for name, path in config.mounts.items():
            test = SpeedTest(remote.config, remote.transport, facts, name)
            found = await run_with_busy_notice(f"measuring {path}, about {MOUNT_SECONDS} s", test.run, quiet=quiet)
            reports.append(SpeedReport(path, found, "sync" in options_for_shares(config, name), flush_ms))
    return reports, list(_why_unusual(config, facts))


def _why_unusual(config: Config, facts: ClusterFacts) -> Iterator[str]:
    for node in map(facts.node, config.storage_nodes):
        if not node.reachable:
            yield f"{node.name} does not answer, so its disks were not measured"
    if any(not side.connected for node in facts.nodes for _, side in node.sides):
        yield "the nodes are not connected, so writes are faster than usual"
    if running_resyncs(config.build_goal(Direction.UP), facts):
        yield "a resync is running, so writes are slower than usual"
