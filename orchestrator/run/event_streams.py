"""`drbdsetup events2` of every node, followed for as long as a run lasts, as messages for the engine.

A stream that ends is opened again with a growing pause; the gap is reported (event None), since what happened in it was
not seen.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable

import anyio
from anyio.abc import TaskGroup
from attrs import frozen

from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.probes.events2 import DrbdEvent, apply_drbd_event, parse_events2_line
from orchestrator.remote_command import Command
from states.model.facts import Side

EVENTS2_ARGV = ("drbdsetup", "events2", "--timestamps", "--statistics")
RECONNECT_SECONDS = (0.5, 1.0, 2.0, 5.0)
"""Seconds before a broken stream is opened again; the last one from then on."""


@frozen
class DrbdEventReceived:
    """An event that a node has sent. `event`: None if the stream broke."""

    node: str
    event: DrbdEvent | None

    def apply_to_side(self, side: Side) -> Side:
        """The side after this line."""
        return side if self.event is None else apply_drbd_event(self.event, side)


class DrbdEventStreams:
    """Follows each node once it is asked to; all of them end with the task group."""

    def __init__(
        self, remote: NodeScriptRunner, group: TaskGroup, tell: Callable[[DrbdEventReceived], Awaitable[None]]
    ) -> None:
        self._remote = remote
        self._group = group
        self._tell = tell
        self._followed: set[str] = set()

    def start_following(self, nodes: tuple[str, ...]) -> None:
        """Start following those of these nodes that are not followed yet."""
        for node in nodes:
            if node not in self._followed:
                self._followed.add(node)
                self._group.start_soon(self._follow_node_forever, node)

    async def _follow_node_forever(self, node: str) -> None:
        failures = 0
        while True:
            async with self._remote.transport.stream_lines(Command(node, EVENTS2_ARGV)) as lines:
                async for line in lines:
                    event = parse_events2_line(line)
                    if event is not None:
                        failures = 0
                        await self._tell(DrbdEventReceived(node, event))
            await self._tell(DrbdEventReceived(node, None))
            await anyio.sleep(RECONNECT_SECONDS[min(failures, len(RECONNECT_SECONDS) - 1)])
            failures += 1
