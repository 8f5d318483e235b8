"""`orchestrate audit`: who has changed, moved or deleted a file."""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from posixpath import commonpath
from typing import Any

import anyio
import click
from attrs import asdict, frozen

from orchestrator.advice_output import add_current_config_flag
from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.common import connect_to_nodes
from orchestrator.cli.moments import FORMS, MomentOption
from orchestrator.config import Config
from orchestrator.errors import ConfigError, StepFailedError
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import ask_each
from orchestrator.subjects.audit.deleters import CLOCK_ERROR_SECONDS, WAIT_SECONDS, name_deleters
from orchestrator.subjects.audit.events import FileAction, FileEvent
from orchestrator.subjects.audit.log import Search, fold
from orchestrator.subjects.flusher.samba_lines import is_audited
from orchestrator.subjects.recycle.restore import find_in_bin
from orchestrator.subjects.versions.command import json_option, read_versions_config, shown
from orchestrator.subjects.versions.node_commands import run_on_node
from orchestrator.subjects.versions.pair import look_at_versions
from orchestrator.subjects.versions.paths import PathInMount, as_typed, format_time, parse_path
from orchestrator.subjects.versions.validate import served_folders
from orchestrator.text.columns import align_columns
from orchestrator.transport import Transport
from states.subjects.ransomware.incident import Client

LONGEST_OPEN_SECONDS = 30 * 86400
"""So long a client may keep a deleted file open, and still the log names who has deleted it."""
MOST_OPENS = 100_000


@frozen
class Found:
    """`events`: with their nodes, the oldest first. `has_more`: older ones match, too. `since`: when the log of each node
    that has answered begins; None if it is empty. `failures`: of the other nodes."""

    events: list[tuple[FileEvent, str]]
    has_more: bool
    since: dict[str, int | None]
    failures: dict[str, StepFailedError]


async def search_logs(transport: Transport, nodes: Sequence[str], search: Search, most: int) -> Found:
    """Return the newest `most` events that match."""
    found = await _ask(transport, nodes, search, most=most + 1)
    events, failures = found.events, found.failures
    if unnamed := [one for one, _ in events if one.action is FileAction.DELETED_AT_CLOSE]:
        paths = sorted({one.path for one in unnamed})
        since = unnamed[0].at - LONGEST_OPEN_SECONDS
        until = unnamed[-1].at + CLOCK_ERROR_SECONDS + WAIT_SECONDS  # an open is written so late, perhaps to a new part
        for_opens = Search(commonpath(paths), since=since, until=until, actions=(FileAction.OPENED.value,))
        opens = await _ask(transport, list(found.since), for_opens, most=MOST_OPENS, only_paths=paths)
        named = name_deleters((one for one, _ in events), (one for one, _ in opens.events))
        events = [(one, node) for one, (_, node) in zip(named, events, strict=True) if search.is_by(one.client)]
        failures = opens.failures | failures
    return Found(events[-most:], len(events) > most, found.since, failures)


async def _ask(transport: Transport, nodes: Sequence[str], search: Search, **limits: Any) -> Found:
    events, since, failures = list[tuple[FileEvent, str]](), dict[str, int | None](), dict[str, StepFailedError]()

    async def ask(node: str) -> None:
        try:
            answer = await run_on_node(transport, node, "search its log", "audit.search", **limits, **asdict(search))
        except StepFailedError as error:
            failures[node] = error
            return
        since[node] = answer["since"]
        for one in reversed(answer["events"]):
            event = FileEvent(one["at"], FileAction(one["action"]), Client(**one["client"]), one["path"], one["target"])
            events.append((event, node))

    await ask_each(nodes, ask)
    return Found(sorted(events, key=lambda one: one[0].at), False, since, failures)


NODE_NOT_ASKED = 6


@frozen
class WayBack:
    """What can be done about a deletion. `words`: they lead up to `command`. `restores`: that command undoes it."""

    words: str = ""
    command: tuple[str, ...] = ()
    restores: bool = False


@click.command()
@click.argument("path", required=False)
@click.option("--user", "who", metavar="NAME", default="", help="Only this user, or this machine or address.")
@click.option("--since", type=MomentOption(), help=f"Only from then on: {FORMS}.")
@click.option("--until", type=MomentOption(), help="Only up to then.")
@click.option("--deleted", is_flag=True, help="Only what was deleted or moved.")
@click.option(
    "--last", "most", type=click.IntRange(1, 100_000), default=50, metavar="N", help="So many lines. Default: 50."
)
@json_option
@click.pass_obj
def audit(
    obj: dict[str, Path | None],
    path: str | None,
    who: str,
    since: float | None,
    until: float | None,
    deleted: bool,
    most: int,
    as_json: bool,
) -> int:
    """Tell who has changed, moved or deleted a file, from the logs of both nodes. Changes nothing.

    PATH is a file or a folder, such as files/letters or '\\\\nas\\files\\letters', or just a part of a name. Only SMB
    clients are recorded. The exit code is 6 if a node could not be asked."""
    config, settings = read_versions_config(obj)
    if not settings.rules.audit_days:
        raise ConfigError(f"no such log is kept, because {config.path} has audit_days = 0 in [versions]")
    place, text = _path_or_text(config, path or "")
    actions = (FileAction.DELETED.value, FileAction.MOVED.value) if deleted else ()
    search = Search(place, text, who, since or 0.0, 1e12 if until is None else until, actions)
    found, way_back = anyio.run(partial(run_with_busy_notice, "searching", partial(_search, config, search, most)))
    if not found.since:
        raise next(iter(found.failures.values()))
    restore = way_back.command if way_back.restores else None
    if as_json:
        events = [_event_to_json(config, event, node) for event, node in found.events]
        document = {"events": events, "has_more": found.has_more, "log_since": found.since, "restore": restore}
        click.echo(json.dumps({**document, "not_asked": list(found.failures)}))
    else:
        click.echo(_table(config, found) if found.events else "Nothing in the log matches.")
        for line in _remarks(config, found, way_back):
            click.echo(add_current_config_flag(line))
    return NODE_NOT_ASKED if found.failures else 0


def _path_or_text(config: Config, typed: str) -> tuple[str, str]:
    """One name that is no share is looked for in all paths."""
    is_share = typed.lower() in map(str.lower, served_folders(config))
    if not is_share and {"/", "\\"}.isdisjoint(typed):
        return "", typed
    place = parse_path(config, typed)
    return "/".join((place.mount, *place.names)), ""


async def _search(config: Config, search: Search, most: int) -> tuple[Found, WayBack]:
    async with connect_to_nodes(config, compare=False) as remote:
        found = await search_logs(remote.transport, config.storage_nodes, search, most)
        return found, await _way_back(remote, search, found)


def _event_to_json(config: Config, event: FileEvent, node: str) -> dict[str, object]:
    return {
        "at": event.at,
        "action": event.action.value,
        "user": event.client.user,
        "address": event.client.address,
        "machine": event.client.machine or None,
        "node": node,
        "path": as_typed(config, event.path),
        "to": as_typed(config, event.target) if event.target else None,
    }


def _table(config: Config, found: Found) -> str:
    rows = [("TIME", "USER", "MACHINE", "ACTION", "PATH")]
    for event, _ in found.events:
        client, paths = event.client, (shown(as_typed(config, one)) for one in (event.path, event.target) if one)
        machine = f"{client.machine} ({client.address})" if client.machine else client.address
        rows.append(
            (
                format_time(event.at),
                shown(client.user) or "unknown",
                shown(machine),
                event.action.value,
                "  ->  ".join(paths),
            )
        )
    return align_columns(rows)


async def _way_back(remote: NodeScriptRunner, search: Search, found: Found) -> WayBack:
    """Return what undoes the last event if that is a deletion. A folder is emptied before it is deleted, so the version
    is from before the first deletion in it."""
    if not found.events or (last := found.events[-1][0]).action is not FileAction.DELETED:
        return WayBack()
    is_above = fold(search.path).startswith(f"{fold(last.path)}/")
    path = last.path + search.path[len(last.path) :] if is_above else last.path
    deletions = (one for one, _ in found.events if one.action is FileAction.DELETED and last.at - one.at < 3600)
    began = min((one.at for one in deletions if f"{one.path}/".startswith(f"{path}/")), default=last.at)
    config, typed, (mount, *names) = remote.config, as_typed(remote.config, path), path.split("/")
    pair, bring_back = await look_at_versions(remote), "To bring back what was deleted last"
    listing = ("orchestrate", "versions", "list", typed)
    with suppress(StepFailedError):  # the versions may still have it, and their failure is told below
        if (await find_in_bin(pair, PathInMount(mount, tuple(names)), since=began - CLOCK_ERROR_SECONDS)).count:
            return WayBack(bring_back, ("orchestrate", "versions", "restore", typed), restores=True)
    if (at := max((one for one in pair.versions if one <= began), default=None)) is None:
        from_backup = WayBack(bring_back, ("orchestrate", "backups", "restore", typed), restores=True)
        return from_backup if config.backup.repository else WayBack()
    try:
        _, rows = await pair.history_of(PathInMount(mount, tuple(names)))
    except StepFailedError:
        return WayBack(
            "The versions cannot be read now. To see later which of them have what was deleted last", listing
        )
    having = {row["at"] for row in rows if row["kind"] and row["at"] is not None}
    if at in having:
        return WayBack(bring_back, ("orchestrate", "versions", "restore", typed, "--at", format_time(at)), True)
    words = f"What was deleted last was made or renamed after the version of {format_time(at)}"
    if having:
        return WayBack(f"{words}. To see the versions that have something of that name", listing)
    if config.backup.repository:
        return WayBack(f"{words}. To look for it in the backups", ("orchestrate", "backups", "find", names[-1]))
    return WayBack(f"{words}, so no version has it under that name.")


def _remarks(config: Config, found: Found, way_back: WayBack) -> Iterator[str]:
    if found.has_more:
        yield f"These are the last {len(found.events)}. For more, add --last N, or --until TIME."
    if not found.events:
        begins = [at for at in found.since.values() if at is not None]
        yield f"The log begins at {format_time(min(begins))}." if begins else "The log is empty."
        unseen = [f"the share {name}" for name, one in config.share.items() if not is_audited(config, one)]
        if unseen := unseen + ["NFS clients"] * bool(config.export):
            yield f"It has nothing about {', '.join(unseen)}."
    yield from (f"{node} could not be asked, so what its clients did is missing." for node in found.failures)
    if way_back.words and all(word.isprintable() for word in way_back.command):
        yield ": ".join(filter(None, (way_back.words, shlex.join(way_back.command))))
