"""Tasks that run beside a piece of work."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Any, TypeVar

import anyio
from anyio.abc import TaskGroup

from orchestrator.node_call import ask_each


@asynccontextmanager
async def background_tasks() -> AsyncIterator[TaskGroup]:
    """Yield a task group whose tasks are cancelled at the end of the block. An error of the block is raised as it is,
    and not in a group of errors."""
    errors: list[Exception] = []
    async with anyio.create_task_group() as group:
        try:
            yield group
        except Exception as error:  # noqa: BLE001 - raised below
            errors.append(error)
        group.cancel_scope.cancel()
    if errors:
        raise errors[0]


A = TypeVar("A")
B = TypeVar("B")
C = TypeVar("C")


async def at_once(
    first: Callable[[], Awaitable[A]], second: Callable[[], Awaitable[B]], third: Callable[[], Awaitable[C]]
) -> tuple[A, B, C]:
    """Return the results of three calls that run at the same time. Raises as `ask_each`."""
    calls: dict[str, Callable[[], Awaitable[Any]]] = {"first": first, "second": second, "third": third}
    results = await ask_each(calls, lambda name: calls[name]())
    return results["first"], results["second"], results["third"]
