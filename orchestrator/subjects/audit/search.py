"""Searches the audit logs of both nodes, and finds what undoes a deletion."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from posixpath import commonpath
from typing import Any

from attrs import asdict, frozen

from orchestrator.errors import StepFailedError
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import ask_each
from orchestrator.subjects.audit.deleters import CLOCK_ERROR_SECONDS, WAIT_SECONDS, name_deleters
from orchestrator.subjects.audit.events import FileAction, FileEvent
from orchestrator.subjects.audit.log import Search, fold
from orchestrator.subjects.recycle.restore import find_in_bin
from orchestrator.subjects.versions.node_commands import run_on_node
from orchestrator.subjects.versions.pair import look_at_versions
from orchestrator.subjects.versions.paths import PathInMount, as_typed, format_time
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


@frozen
class WayBack:
    """What can be done about a deletion. `words`: they lead up to `command`. `restores`: that command undoes it."""

    words: str = ""
    command: tuple[str, ...] = ()
    restores: bool = False


async def find_way_back(remote: NodeScriptRunner, search: Search, found: Found) -> WayBack:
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
