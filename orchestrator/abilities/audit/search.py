"""Searches the audit logs of both nodes."""

from __future__ import annotations

from collections.abc import Sequence

from attrs import asdict, frozen

from orchestrator.abilities.audit.events import Action, FileEvent
from orchestrator.abilities.audit.log import Search
from orchestrator.abilities.versions.node_commands import run_on_node
from orchestrator.errors import StepFailedError
from orchestrator.node_call import ask_each
from orchestrator.transport import Transport
from states.abilities.ransomware.incident import Client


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
    events, since, failures = list[tuple[FileEvent, str]](), dict[str, int | None](), dict[str, StepFailedError]()

    async def ask(node: str) -> None:
        try:
            answer = await run_on_node(
                transport, node, "search its log", "audit.search", most=most + 1, **asdict(search)
            )
        except StepFailedError as error:
            failures[node] = error
            return
        since[node] = answer["since"]
        for one in reversed(answer["events"]):
            event = FileEvent(one["at"], Action(one["action"]), Client(**one["client"]), one["path"], one["target"])
            events.append((event, node))

    await ask_each(nodes, ask)
    events.sort(key=lambda one: one[0].at)
    return Found(events[-most:], len(events) > most, since, failures)
