"""`orchestrate audit`: who has changed, moved or deleted a file."""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import anyio
import click

from orchestrator.advice_output import add_current_config_flag
from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.common import connect_to_nodes
from orchestrator.cli.moments import FORMS, MomentOption
from orchestrator.config import Config
from orchestrator.errors import ConfigError
from orchestrator.subjects.audit.events import FileAction, FileEvent
from orchestrator.subjects.audit.log import Search
from orchestrator.subjects.audit.search import Found, WayBack, find_way_back, search_logs
from orchestrator.subjects.flusher.samba_lines import is_audited
from orchestrator.subjects.versions.command import json_option, read_versions_config
from orchestrator.subjects.versions.paths import as_typed, format_time, parse_path, shown
from orchestrator.subjects.versions.validate import served_folders
from orchestrator.text.columns import align_columns

NODE_NOT_ASKED = 6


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
        return found, await find_way_back(remote, search, found)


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
