"""Keeps a stream from a node open, for a run's events as for a supervisor's follower."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

import anyio

from orchestrator.backoff import backoff_seconds


async def reconnect_forever(read_until_end: Callable[[], Awaitable[bool]]) -> None:
    """Read one stream after the other, until this is cancelled. `read_until_end` returns True if the node has spoken.
    The pause grows while it does not."""
    failures = 0
    while True:
        failures = 0 if await read_until_end() else failures + 1
        await anyio.sleep(backoff_seconds(failures))
