"""Many clusters, one line for each, the worst first."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from pathlib import Path
from typing import TextIO

from attrs import Factory, frozen
from rich.text import Text

from orchestrator.advice_output import add_config_flag_to_commands
from orchestrator.node.records import drill_to_json
from orchestrator.render import make_console
from orchestrator.text.sanitize import sanitize_text
from states.model.drill_record import DrillResult
from states.watch.cluster_health import ClusterHealth, HealthLevel

LEVEL_STYLES = {
    HealthLevel.CRITICAL: "bold red",
    HealthLevel.UNKNOWN: "bold magenta",
    HealthLevel.WARNING: "yellow",
    HealthLevel.OK: "green",
}


@frozen
class ClusterRow:
    """One file of a folder. `cluster`: "" if the file is refused. `exit_code`: of the command for this file alone.
    `details`: further keys for --json."""

    path: Path
    cluster: str
    health: ClusterHealth
    exit_code: int = 0
    details: Mapping[str, object] = Factory(dict)

    @property
    def name(self) -> str:
        """The cluster's name, or else the file's."""
        return self.cluster or on_one_line(self.path.name)

    @property
    def summary(self) -> str:
        """What is wrong, or who serves. Commands in it name the file."""
        return on_one_line(add_config_flag_to_commands(self.health.summary, self.path))

    def to_json(self) -> dict[str, object]:
        """For --json. docs/guide/monitoring.md describes the keys."""
        return {
            "file": str(self.path),
            "cluster": self.cluster or None,
            "state": self.health.level.value,
            "served": self.health.served.value if self.health.served is not None else None,
            "take_over": self.health.take_over.value if self.health.take_over is not None else None,
            "drill": drill_to_json(self.health.tests.drill),
            "verified_at": self.health.tests.verified_at,
            "summary": self.summary,
            "exit_code": self.exit_code,
            "error": None,
            **self.details,
        }


def on_one_line(text: str) -> str:
    """The text without line breaks, and without characters that a terminal obeys."""
    return " ".join(sanitize_text(text).split())


def worst_first(rows: Iterable[ClusterRow]) -> list[ClusterRow]:
    """Equally bad rows are sorted by name, nas2 before nas10."""
    return sorted(rows, key=lambda row: (row.health.rank, re.sub("[0-9]+", lambda run: run[0].zfill(20), row.name)))


def count_by_level(rows: Sequence[ClusterRow]) -> str:
    """Such as "40 clusters: 4 critical, 36 ok"."""
    counts = Counter(row.health.level for row in rows)
    parts = ", ".join(f"{counts[level]} {level.value}" for level in HealthLevel if counts[level])
    return f"{len(rows)} cluster{'' if len(rows) == 1 else 's'}: {parts}"


def _date(at: float | None) -> str:
    return "" if at is None else f"{datetime.fromtimestamp(at).astimezone():%Y-%m-%d}"


def _cells(row: ClusterRow) -> dict[str, str]:
    health, drill = row.health, row.health.tests.drill
    return {
        "cluster": row.name,
        "served": f"{health.served.value:7}" if health.served else "",
        "take-over": health.take_over.value if health.take_over else "",
        "drill": "" if drill is None else _date(drill.at) if drill.result is DrillResult.PASSED else drill.result.value,
        "verify": _date(health.tests.verified_at),
    }


def overview_lines(rows: Sequence[ClusterRow]) -> list[Text]:
    """A heading, then a line for each row, in columns. A column that is empty in all rows is left out."""
    table = [_cells(row) for row in rows]
    longest = {name: max(len(cells[name]) for cells in table) for name in table[0]}
    widths = {name: max(len(name), length) for name, length in longest.items() if length}

    def line(level: Text, cells: Mapping[str, str], summary: str) -> Text:
        level.pad_right(len("CRITICAL") - len(level))
        return Text.assemble(
            level, *(f"  {cells[name] or '-':{width}}" for name, width in widths.items()), "  ", summary
        )

    heading = line(Text("state"), {name: name for name in widths}, "summary")
    heading.stylize("bold")
    levels = (Text(row.health.level.name, LEVEL_STYLES[row.health.level]) for row in rows)
    return [heading, *map(line, levels, table, (row.summary for row in rows))]


def overview_screen(rows: Iterable[ClusterRow], waiting: Sequence[str], height: int) -> list[Text]:
    """The rows that are known, in at most `height` lines. `waiting`: the names of the clusters that have no row yet."""
    known = worst_first(rows)
    below = [Text(count_by_level(known), "bold")] if known else []
    if waiting:
        below.append(Text(f"Waiting for {len(waiting)} of {len(known) + len(waiting)}: {', '.join(waiting)}", "yellow"))
    lines, room = overview_lines(known) if known else [], max(2, height - len(below))
    if len(lines) > room:
        lines[room - 1 :] = [Text(f"... and {len(lines) - room + 1} more, none of them worse")]
    return [*lines, *below]


def print_overview(rows: Iterable[ClusterRow], command: str, stream: TextIO) -> None:
    """All rows, their count, and how to see the worst one in full. A terminal cuts lines that are too long."""
    out, known = make_console(stream), worst_first(rows)
    for line in overview_lines(known):
        out.print(line, no_wrap=True, overflow="ellipsis" if stream.isatty() else "ignore")
    out.print(count_by_level(known), style="bold")
    if known[0].health.level is not HealthLevel.OK:
        typed = add_config_flag_to_commands(f"orchestrate {command}", known[0].path)
        out.print(on_one_line(f"To see all about {known[0].name}: {typed}"), soft_wrap=True)
