"""`orchestrate status --plugin`: a check for Nagios, Icinga, Checkmk and Zabbix.

Whatever goes wrong is UNKNOWN, because these programs read our usual exit codes 1 and 2 as WARNING and CRITICAL.
"""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from pathlib import Path

import anyio
import click
from attrs import evolve

from orchestrator.cli.common import complete_config_from_nodes
from orchestrator.cli.impatient_look import ImpatientLook
from orchestrator.cli.overview import Overview, row_from_error, row_from_facts
from orchestrator.config import Config
from orchestrator.config.folder import is_folder
from orchestrator.render.overview import ClusterRow, count_by_level, on_one_line, worst_first
from states.health.serving_summary import ServingState
from states.health.take_over_readiness import TakeOver
from states.model.drill_record import DrillResult
from states.model.facts import ClusterFacts
from states.watch.cluster_health import ClusterHealth, HealthLevel

PLUGIN_EXIT_CODES = {HealthLevel.OK: 0, HealthLevel.WARNING: 1, HealthLevel.CRITICAL: 2, HealthLevel.UNKNOWN: 3}
MOST_TEXT_BYTES = 800
"""With the performance data, the line stays below the 1 KiB that NRPE 2 carries."""


def plugin_line(level: HealthLevel, text: str, data: Sequence[str] = ()) -> str:
    """A `|` in the text is replaced, because it would begin the performance data."""
    words = on_one_line(text).replace("|", "/").encode(errors="replace")
    shown = words[:MOST_TEXT_BYTES].decode(errors="ignore") + ("..." if len(words) > MOST_TEXT_BYTES else "")
    return f"DRBD {level.name} - {shown}" + (f" | {' '.join(data)}" if data else "")


def cluster_plugin_text(row: ClusterRow, facts: ClusterFacts | None, *more: str) -> str:
    """For one cluster. `facts`: None if its nodes were not asked. `more`: further values."""
    health = row.health
    served = f" (served: {health.served.value})" if health.served and health.level is not HealthLevel.OK else ""
    data = [*(_cluster_data(row, facts) if facts is not None else ()), *more]
    return plugin_line(health.level, f"{row.name}{served}: {row.summary}", data)


def cluster_plugin_line(row: ClusterRow, facts: ClusterFacts | None, seconds: float) -> str:
    """The same, with the time that the plugin has taken."""
    return cluster_plugin_text(row, facts, _time_data(seconds))


def folder_plugin_line(rows: Sequence[ClusterRow], seconds: float) -> str:
    """For a folder. It names the clusters that are not OK, the worst first."""
    known = worst_first(rows)
    wrong = [
        f"[{row.health.level.name}] {row.name}: {row.summary}"
        for row in known
        if row.health.level is not HealthLevel.OK
    ]
    data = [f"{level.value}={sum(row.health.level is level for row in rows)};;;0;{len(rows)}" for level in HealthLevel]
    return plugin_line(known[0].health.level, " ".join([count_by_level(known), *wrong]), [*data, _time_data(seconds)])


def _cluster_data(row: ClusterRow, facts: ClusterFacts) -> Iterator[str]:
    """A value that is not known is left out."""
    yield f"nodes={sum(node.reachable for node in facts.nodes)};;;0;{len(facts.nodes)}"
    if row.health.served is not ServingState.UNKNOWN:
        yield f"served={int(row.health.served is ServingState.YES)};;;0;1"
    yield f"alarms={len(row.health.alarms)};;;0"
    if row.health.take_over is not None:
        yield f"ready={int(row.health.take_over is TakeOver.AUTOMATIC)};;;0;1"
    drill = row.health.tests.drill
    passed_at = drill.at if drill is not None and drill.result is DrillResult.PASSED else None
    for label, at in (("drill_age", passed_at), ("verify_age", row.health.tests.verified_at)):
        if at is not None:
            yield f"{label}={max(0, time.time() - at):.0f}s;;;0"
    kibibytes: dict[str, int] = {}
    for name, side in (pair for node in facts.nodes for pair in node.sides):
        counted = [one.out_of_sync for one in side.each if one.out_of_sync is not None]
        if counted:
            kibibytes[name] = max(kibibytes.get(name, 0), sum(counted))
    if kibibytes:
        yield f"out_of_sync={sum(kibibytes.values()) * 1024}B;;;0"


def _time_data(seconds: float) -> str:
    return f"time={seconds:.3f}s;;;0"


TIMEOUT_SECONDS = 30.0
"""Nagios and Icinga end a plugin after 60 s."""
FIRST_LOOK_SHARE = 0.6
"""Of the time limit. The rest is for a second look at the nodes that answer, and for the checks of services."""


def run_plugin(path: Path, timeout: float | None, began: float) -> int:
    """Print the line for a file or a folder, and return the plugin's exit code. `began`: by the monotonic clock."""
    try:
        overview = Overview.read(path)
        seen = anyio.run(_ask_within, overview, timeout or TIMEOUT_SECONDS, time.monotonic() - began)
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


async def _ask_within(overview: Overview, seconds: float, used: float) -> dict[Path, ClusterFacts]:
    """Give every cluster its row within `seconds`, of which some are `used`.
    Returns the facts of each cluster whose facts were read in time."""
    seen: dict[Path, ClusterFacts] = {}

    async def make_row(written: Config) -> ClusterRow:
        config = await complete_config_from_nodes(written)
        look = ImpatientLook(config, FIRST_LOOK_SHARE * (seconds - used))
        seen[config.path] = await look.read_facts()
        row = row_from_facts(config, seen[config.path], probed=look.probed)
        if look.unanswered and row.health.level is HealthLevel.OK:
            why = f"not checked, because a node did not answer: {', '.join(look.unanswered)}"
            return evolve(row, health=evolve(row.health, level=HealthLevel.UNKNOWN, summary=why))
        return row

    with anyio.move_on_after(seconds - used):
        await overview.ask_all(make_row)
    late = ClusterHealth(HealthLevel.UNKNOWN, f"no result within {seconds:g} s")
    for config in overview.waiting:
        overview.rows[config.path] = ClusterRow(config.path, config.cluster.name, late)
    return seen
