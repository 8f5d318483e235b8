"""What `versions list PATH` prints: a line for each run of versions in which the path is the same. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import groupby
from typing import Any

from orchestrator.subjects.versions.paths import format_time

Row = Mapping[str, Any]
"""One version, or the present, as a node's `history` gives it."""


def history_lines(rows: Sequence[Row]) -> Iterator[str]:
    """A program can change a file and keep its size and its time. Only the time of the inode tells that, and a new
    name or new rights change that time, too. So such a file gets a line of its own, which says what is known."""
    runs = [list(same) for _, same in groupby(rows, lambda row: (_looks_of(row), row.get("changed")))]
    width = max(len(_span_of(run)) for run in runs)
    for before, run in zip((None, *runs), runs, strict=False):
        looks_same = before is not None and _looks_of(before[0]) == _looks_of(run[0])
        remark = (
            f"; content or rights changed {format_time(changed)}"
            if looks_same and (changed := run[0].get("changed"))
            else ""
        )
        yield f"{_span_of(run):{width}}  {_describe(run[0])}{remark}"


def _looks_of(row: Row) -> tuple[object, ...]:
    return row["kind"], row["bytes"], row["written"]


def _span_of(run: Sequence[Row]) -> str:
    times = [format_time(row["at"]) for row in run if row["at"] is not None]
    versions = " to ".join(dict.fromkeys(times[:1] + times[-1:]))
    return ", and ".join(filter(None, (versions, "now" * (run[-1]["at"] is None))))


def _describe(row: Row) -> str:
    if not row["kind"]:
        return "missing"
    what = "folder" if row["kind"] == "folder" else f"{row['bytes']} bytes"
    return f"{what}, written {format_time(row['written'])}"
