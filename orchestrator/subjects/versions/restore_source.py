"""Finds where a file can come back from, and says what became of a file that is nowhere."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterable
from typing import Any

from attrs import evolve

from orchestrator.errors import ConfigError
from orchestrator.subjects.audit.events import FileAction
from orchestrator.subjects.audit.log import Search
from orchestrator.subjects.audit.search import search_logs
from orchestrator.subjects.recycle.restore import InBin, find_in_bin
from orchestrator.subjects.versions.pair import VersionedPair
from orchestrator.subjects.versions.paths import (
    PathInMount,
    as_typed,
    format_time,
    parse_time,
    shown,
    version_at,
    versions_of,
)
from states.model.job import JobKind
from states.rules.jobs import time_of_unfinished_restore


def similar_lines(place: PathInMount, paths: Iterable[str]) -> list[str]:
    """Return the lines that offer these paths; none without paths."""
    lines = [f"  {shlex.quote(shown(place.as_typed(path)))}" for path in paths if path.count("/") >= place.share_depth]
    return ["These names are similar:", *lines] if lines else []


def not_asked_lines(pair: VersionedPair) -> list[str]:
    """Return a line for each node whose versions are not known."""
    return [f"{node} could not be asked, and may have other versions." for node in pair.not_asked]


async def _last_version_before_deletion(pair: VersionedPair, source: PathInMount, rows: Any, typed: str) -> int:
    """Return the newest version that has a deleted path. Raises ConfigError if no version has the path. A path that
    still exists is refused, too, because only its owner knows which version is the good one."""
    *earlier, now = rows
    having: list[int] = [row["at"] for row in earlier if row["kind"]]
    if not having:
        hint = await _what_became_of(pair, source) or similar_lines(source, now.get("similar", ()))
        hint = [*(hint or ["Check how it is spelled"]), *_backup_lines(pair, source)]
        where = f" on {' or '.join(pair.reports)}" if pair.not_asked else ""
        raise ConfigError("\n  ".join((f"no version{where} has {shown(typed)}.", *not_asked_lines(pair), *hint)))
    if now["kind"]:
        raise ConfigError(
            f"{shown(typed)} still exists, so name the version that you want with --at TIME.\n"
            f"  To list its versions: orchestrate versions list {shlex.quote(shown(typed))}"
        )
    return max(having)


async def _what_became_of(pair: VersionedPair, source: PathInMount) -> list[str]:
    """The audit log knows a file that neither the bin nor a version has."""
    config, path = pair.remote.config, "/".join((source.mount, *source.names))
    search = Search(path, actions=(FileAction.DELETED.value, FileAction.MOVED.value))
    found = await search_logs(pair.remote.transport, list(pair.reports), search, 1)
    if not found.events:
        return []
    last = found.events[-1][0]
    who = f"At {format_time(last.at)}, {shown(last.client.user) or 'a client'} has"
    if last.action is FileAction.DELETED:
        return [f"{who} deleted it, and the recycle bin has given way, or does not keep such a file."]
    return [f"{who} moved {shown(as_typed(config, last.path))} to {shown(as_typed(config, last.target))}."]


def _backup_lines(pair: VersionedPair, source: PathInMount) -> list[str]:
    command = f"orchestrate backups restore {shlex.quote(shown(source.typed))}"
    return [f"To search the backups: {command}"] * bool(pair.remote.config.backup.repository)


async def find_source(
    pair: VersionedPair,
    source: PathInMount,
    to: PathInMount | None,
    typed: str,
    time: str | None,
    tell: Callable[[str], None],
) -> tuple[PathInMount, int | None, InBin]:
    """Return the path as the server spells it, the version to restore it from, and what the recycle bin has that is
    newer. No version is needed for a file that the bin has. `tell` gets remarks. Raises ConfigError."""
    spelled, rows = await pair.history_of(source)
    unfinished = time_of_unfinished_restore(pair.facts, JobKind.RESTORE, spelled.typed, (to or spelled).typed)
    if time is None and unfinished:
        time = unfinished
        if not versions_of(pair.versions, time):
            raise ConfigError(
                f"the restore that was interrupted read the version of {time}, which is gone or on a node that cannot "
                f"be asked.\n  Name another one with --at TIME. To list them: orchestrate versions list"
            )
        tell("This continues the restore that was interrupted.")
    in_bin = InBin()
    if time is None and not rows[-1]["kind"]:
        last_version = max((row["at"] for row in rows if row["kind"]), default=0)
        in_bin = await find_in_bin(pair, spelled, since=last_version)
        if in_bin.is_file or (in_bin.count and not last_version):
            return spelled, None, evolve(in_bin, since=0)
    elif time is None and to is not None and (in_bin := await find_in_bin(pair, spelled)).is_file:
        return spelled, None, in_bin  # another file has its name by now
    at = version_at(pair.versions, time) if time else await _last_version_before_deletion(pair, spelled, rows, typed)
    for line in not_asked_lines(pair):
        tell(f"warning: {line}")
    return spelled, at, in_bin


def _check_target(source: PathInMount, target: PathInMount, *, delete: bool) -> None:
    """Raise ConfigError if --to names no file or folder in the source's mount, or if --delete would delete the
    source."""
    if source.mount != target.mount or not target.names:
        raise ConfigError(f"--to has to name a file or folder in the mount of {source.mount}")
    if delete and source != target and source.names[: len(target.names)] == target.names:
        raise ConfigError(
            "--to names a folder above the path, so --delete would delete the path itself.\n"
            "  Type the same with the name that the copy is to get after --to."
        )


def check_request(source: PathInMount, to: PathInMount | None, time: str | None, *, delete: bool) -> None:
    """Raise ConfigError for a mistake that shows before the nodes are asked."""
    if to is not None:
        _check_target(source, to, delete=delete)
    if time is not None:
        parse_time(time)
