"""Prints on stderr what a command is doing, if that takes longer than a second."""

from __future__ import annotations

import itertools
import sys
from collections.abc import Awaitable, Callable
from typing import TypeVar

import anyio
import click

from orchestrator.cli.common import SUDO_PASSWORD
from orchestrator.tasks import background_tasks

Result = TypeVar("Result")
FIRST_NOTICE_SECONDS = 1.0
"""Seconds of silence before the first line."""
NOTICE_INTERVAL_SECONDS = 10.0
"""Seconds between two lines."""


async def run_with_busy_notice(what: str, work: Callable[[], Awaitable[Result]], *, quiet: bool = False) -> Result:
    """Do `work`, and print `what` while it lasts. Raises what `work` raises."""
    async with background_tasks() as group:
        if not quiet:
            group.start_soon(_repeat_busy_notice, what)
        return await work()


def run_with_notice_on_terminal(what: str, work: Callable[[], Awaitable[Result]]) -> Result:
    """The same outside an event loop. A pipe or a file gets no notice."""
    return anyio.run(lambda: run_with_busy_notice(what, work, quiet=not sys.stderr.isatty()))


async def _repeat_busy_notice(what: str) -> None:
    await anyio.sleep(FIRST_NOTICE_SECONDS)
    for lines in itertools.count():
        lasted = f" ({FIRST_NOTICE_SECONDS + lines * NOTICE_INTERVAL_SECONDS:.0f} s)" if lines else ""
        if not SUDO_PASSWORD.lock.locked():  # a question stands on the last line
            click.echo(f"{what} ...{lasted}", file=sys.stderr)
        await anyio.sleep(NOTICE_INTERVAL_SECONDS)
