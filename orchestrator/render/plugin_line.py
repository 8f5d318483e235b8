"""The output of a monitoring plugin: one line with a state, a sentence and performance data."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence

from orchestrator.render.overview import ClusterRow, count_by_level, on_one_line, worst_first
from states.health.serving_summary import ServingState
from states.health.take_over_readiness import TakeOver
from states.model.drill_record import DrillResult
from states.model.facts import ClusterFacts
from states.watch.cluster_health import HealthLevel

PLUGIN_EXIT_CODES = {HealthLevel.OK: 0, HealthLevel.WARNING: 1, HealthLevel.CRITICAL: 2, HealthLevel.UNKNOWN: 3}
MOST_TEXT_BYTES = 800
"""With the performance data, the line stays below the 1 KiB that NRPE 2 carries."""


def plugin_line(level: HealthLevel, text: str, data: Sequence[str] = ()) -> str:
    """A `|` in the text is replaced, because it would begin the performance data."""
    words = on_one_line(text).replace("|", "/").encode(errors="replace")
    shown = words[:MOST_TEXT_BYTES].decode(errors="ignore") + ("..." if len(words) > MOST_TEXT_BYTES else "")
    return f"DRBD {level.name} - {shown}" + (f" | {' '.join(data)}" if data else "")


def cluster_plugin_line(row: ClusterRow, facts: ClusterFacts | None, seconds: float) -> str:
    """For one cluster. `facts`: None if its nodes were not asked."""
    health = row.health
    served = f" (served: {health.served.value})" if health.served and health.level is not HealthLevel.OK else ""
    data = [*(_cluster_data(row, facts) if facts is not None else ()), _time_data(seconds)]
    return plugin_line(health.level, f"{row.name}{served}: {row.summary}", data)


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
