"""Searches the audit logs of both nodes."""

from __future__ import annotations

from collections.abc import Sequence
from posixpath import commonpath
from typing import Any

from attrs import asdict, frozen

from orchestrator.errors import StepFailedError
from orchestrator.node_call import ask_each
from orchestrator.subjects.audit.deleters import CLOCK_ERROR_SECONDS, WAIT_SECONDS, name_deleters
from orchestrator.subjects.audit.events import FileAction, FileEvent
from orchestrator.subjects.audit.log import Search
from orchestrator.subjects.versions.node_commands import run_on_node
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
