"""`drbdsetup events2` of every node, followed for as long as a run lasts, as messages for the engine.

A stream that ends is opened again with a growing pause; the gap is reported (event None), since what happened in it was
not seen.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial

import anyio
from anyio.abc import TaskGroup
from attrs import frozen

from orchestrator.backoff import backoff_seconds
from orchestrator.drbd.events2 import DrbdEvent, apply_drbd_event, parse_events2_line
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.remote_command import Command
from states.model.resource_on_node import ResourceOnNode


async def reconnect_forever(read_until_end: Callable[[], Awaitable[bool]]) -> None:
    """Read one stream after the other, until this is cancelled. `read_until_end` returns True if the node has spoken.
    The pause grows while it does not."""
    failures = 0
    while True:
        failures = 0 if await read_until_end() else failures + 1
        await anyio.sleep(backoff_seconds(failures))


EVENTS2_ARGV = ("drbdsetup", "events2", "--timestamps", "--statistics")


@frozen
class DrbdEventReceived:
    """An event that a node has sent. `event`: None if the stream broke."""

    node: str
    event: DrbdEvent | None

    def apply_to_side(self, side: ResourceOnNode) -> ResourceOnNode:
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
                self._group.start_soon(reconnect_forever, partial(self._read_events, node))

    async def _read_events(self, node: str) -> bool:
        spoken = False
        async with self._remote.transport.stream_lines(Command(node, EVENTS2_ARGV)) as lines:
            async for line in lines:
                event = parse_events2_line(line)
                if event is not None:
                    spoken = True
                    await self._tell(DrbdEventReceived(node, event))
        await self._tell(DrbdEventReceived(node, None))
        return spoken
