"""Prints the file report as a table, grouped by what has changed."""

from __future__ import annotations

import datetime as dt
from collections.abc import Callable, Mapping, Sequence
from typing import TextIO

from rich.console import Console
from rich.table import Table
from rich.text import Text

from orchestrator.render import make_console
from orchestrator.subjects.shares.section import STATE_FOLDER
from orchestrator.subjects.splitbrain.file_changes import FileChange, FileChangeKind, FileReport
from orchestrator.subjects.splitbrain.file_tree import FileEntry
from states.model.size_format import format_size

NANOSECONDS_PER_SECOND = 10**9
YEARS = range(-62_135_000_000, 253_402_000_000)
"""Seconds from the year 1 to 9999, in each time zone."""
CHANGE_ORDER = (
    FileChangeKind.BOTH,
    FileChangeKind.CHANGED,
    FileChangeKind.CREATED,
    FileChangeKind.RENAMED,
    FileChangeKind.DELETED,
    FileChangeKind.ONLY,
    FileChangeKind.DIFFERS,
)
CHANGE_LEGEND = {
    FileChangeKind.CREATED: "created: the file is new, or it was changed here and deleted on the other node",
    FileChangeKind.ONLY: "only here: the file was created on this node, or deleted on the other",
    FileChangeKind.DIFFERS: "differs: in owner, times, mode or size. The node shown changed it last",
}


def _below_volume(volume: str, path: str) -> str:
    return "/".join(filter(None, (volume, path)))


def print_file_table(
    report: FileReport, stream: TextIO, most: int = 40, name: Callable[[str, str], str] = _below_volume
) -> None:
    """Print the report; of each class at most `most` names, folders last. It is shown before the victim is chosen, so
    it treats both nodes alike. `name`: gets a volume and a path in it, and returns the path to show."""
    out = make_console(stream)
    listed = _changes_of_users(report.changes)
    table = Table(title="files that differ", title_justify="left")
    for heading in ("what", "where", "file", f"on {report.victim}", f"on {report.survivor}"):
        table.add_column(heading, overflow="fold")
    for change in CHANGE_ORDER:
        for node in (report.victim, report.survivor, ""):
            found = sorted(
                (one for one in listed if one.change is change and one.node == node),
                key=lambda one: one.file_type == "d",
            )
            style = "bold red" if change is FileChangeKind.BOTH else ""
            for one in found[:most]:
                table.add_row(
                    Text(change.value, style),
                    node or "both",
                    Text(_printable_path(one, name)),
                    *map(Text, _stat_cells_of_both_sides(one, report.user_names)),
                )
            if len(found) > most:
                table.add_row(Text(change.value, style), node or "both", f"... and {len(found) - most} more", "", "")
    out.print(table if listed else "Which files differ is not known." if report.unmapped else "No file differs.")
    if any(map(_is_record_of_pair, set(report.changes) - set(listed))):
        out.print(f"The pair's own records in {STATE_FOLDER}/ (accounts, locks) differ, too.")
    for change, words in CHANGE_LEGEND.items():
        if report.changes_of_kind(change):
            out.print(words, style="dim")
    _print_remarks(report, out)


def _is_record_of_pair(one: FileChange) -> bool:
    return one.path.partition("/")[0] == STATE_FOLDER


def _follows_from_contents(one: FileChange) -> bool:
    """Whether this is a folder on both sides, of which only the names inside and the times differ."""
    here, there = one.on_victim, one.on_survivor
    if here is None or there is None or one.was:
        return False
    return here.kind == there.kind == "d" and (here.mode, here.owner) == (there.mode, there.owner)


def _changes_of_users(changes: Sequence[FileChange]) -> Sequence[FileChange]:
    """Return the changes that a person decides by, or all if there is no such change."""
    return [one for one in changes if not (_is_record_of_pair(one) or _follows_from_contents(one))] or changes


def _print_remarks(report: FileReport, out: Console) -> None:
    """Print the remarks on what the table does not show."""
    for node, blocks in report.internals:
        if blocks:
            out.print(
                f"{node} also changed {format_size(blocks * 4)} that belong to no file (journals, allocation maps, "
                "freed blocks)."
            )
    if report.approximate and report.changes:
        out.print(
            "This list may lack files: while a node is Primary, its record of changed blocks lags behind.",
            style="yellow",
        )
    for why in report.unmapped:
        out.print(f"not examined: {why}", style="yellow")
    for note in report.notes:
        out.print(f"note: {note}", style="yellow")


def _printable_path(one: FileChange, name: Callable[[str, str], str]) -> str:
    """Return a file's path on one line, with unprintable characters escaped."""
    path = name(one.volume, one.path) + ("/" if one.file_type == "d" else "")
    shown = f"{path} (there: {one.was})" if one.was else path or "/"
    return "".join(letter if letter.isprintable() else letter.encode("unicode_escape").decode() for letter in shown)


def _stat_cells_of_both_sides(one: FileChange, names: Mapping[str, str]) -> tuple[str, str]:
    """Return a table cell for each side, with the owner, the size, the time, and whatever else differs."""
    mine, other = one.on_victim, one.on_survivor
    here, there = _describe_entry(mine, names), _describe_entry(other, names)
    if mine is None or other is None:
        return here, there
    details: list[Callable[[FileEntry], str]] = []
    if mine.mode != other.mode:
        details.append(lambda entry: f"mode {entry.mode}")
    if _gid(mine) != _gid(other):
        details.append(lambda entry: f"group {_gid(entry)}")
    if here == there and not details:  # contents, an ACL or an attribute; or it was changed and changed back
        details.append(lambda entry: f"last changed {_format_timestamp(entry.ctime)}")
    return ", ".join((here, *(said(mine) for said in details))), ", ".join((there, *(said(other) for said in details)))


def _gid(entry: FileEntry) -> str:
    return entry.owner.partition(":")[2]


def _describe_entry(entry: FileEntry | None, names: Mapping[str, str]) -> str:
    if entry is None:
        return "-"
    size = "" if entry.kind == "d" else f"{entry.size:,} bytes, "
    return f"{names.get(entry.uid, f'UID {entry.uid}')}, {size}{_format_timestamp(entry.mtime)}"


def _format_timestamp(at: int) -> str:
    """Format nanoseconds since the epoch in this machine's time zone. A time outside the years 1 to 9999, which a file
    system can store, is shown in seconds."""
    seconds = at // NANOSECONDS_PER_SECOND
    if seconds not in YEARS:
        return f"{seconds} s after 1970"
    return dt.datetime.fromtimestamp(seconds, dt.UTC).astimezone().strftime("%Y-%m-%d %H:%M:%S")
