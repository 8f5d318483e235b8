"""Lets many short questions to a node share its open shells.

A session of its own costs the node more than most questions do, so asking all at once is slower than asking in turns.
"""

from __future__ import annotations

from collections import defaultdict
from contextlib import AbstractAsyncContextManager

import anyio
from attrs import define, evolve, field

from orchestrator.remote_command import Command, CommandEffect
from orchestrator.transport import Outcome, OutputByteStream, OutputLineStream, Transport

SHELLS, PATIENCE_SECONDS = 2, 1.0


@define
class _Queue:
    """`patience`: for how long the first question waits. It is halved whenever it runs out, so questions that hang hold
    all others up for twice PATIENCE_SECONDS at most."""

    first: anyio.Lock = field(factory=anyio.Lock)
    shells: anyio.Semaphore = field(factory=lambda: anyio.Semaphore(SHELLS))
    patience: float = PATIENCE_SECONDS

    async def wait_for_shell(self) -> bool:
        """Return False if the patience has run out."""
        async with self.first:
            with anyio.move_on_after(self.patience):
                await self.shells.acquire()
                self.patience = PATIENCE_SECONDS
                return True
            self.patience /= 2
            return False


@define
class TakingTurns:
    """A Transport whose reading commands take turns on each node."""

    transport: Transport
    _queues: defaultdict[str, _Queue] = field(factory=lambda: defaultdict(_Queue))

    async def run(self, command: Command) -> Outcome:
        """See Transport."""
        queue = self._queues[command.host]
        if command.effect is not CommandEffect.READ or not await queue.wait_for_shell():
            return await self.transport.run(command)
        try:
            return await self.transport.run(evolve(command, may_repeat=True))  # only such a one opens the second shell
        finally:
            queue.shells.release()

    def stream_lines(self, command: Command) -> AbstractAsyncContextManager[OutputLineStream]:
        """See Transport."""
        return self.transport.stream_lines(command)

    def stream_bytes(self, command: Command, most: int) -> AbstractAsyncContextManager[OutputByteStream]:
        """See Transport."""
        return self.transport.stream_bytes(command, most)

    async def aclose(self) -> None:
        """See Transport."""
        await self.transport.aclose()
