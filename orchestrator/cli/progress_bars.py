"""Progress with the time left, for commands that read or write many bytes."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from rich.progress import (
    BarColumn,
    DownloadColumn,
    Progress,
    TaskID,
    TaskProgressColumn,
    TextColumn,
    TimeRemainingColumn,
    TransferSpeedColumn,
)

from orchestrator.render import make_console

LINE_INTERVAL_SECONDS = 10


@contextmanager
def progress_bars(*, in_bytes: bool = True) -> Iterator[Callable[[str, int, int], None]]:
    """Yield a function that shows progress on stderr: a bar for each task on a terminal, else a line every ten
    seconds."""
    out, time_left = make_console(sys.stderr), TimeRemainingColumn()
    shown = Progress(
        TextColumn("{task.description}", markup=False),
        BarColumn(),
        *((DownloadColumn(), TransferSpeedColumn()) if in_bytes else (TaskProgressColumn(),)),
        time_left,
        console=out,
        transient=True,
        disable=not out.is_terminal,
        speed_estimate_period=600,
    )
    tasks: dict[str, TaskID] = {}
    last = [time.monotonic()]

    def update_progress(what: str, done: int, total: int) -> None:
        if what not in tasks:
            tasks[what] = shown.add_task(what, total=total)
        shown.update(tasks[what], completed=done)
        if not out.is_terminal and time.monotonic() - last[0] > LINE_INTERVAL_SECONDS:
            last[0], task = time.monotonic(), shown.tasks[tasks[what]]
            left = f", {time_left.render(task)} left" if task.time_remaining else ""
            out.print(f"{what}: {100 * done // max(total, 1)} %{left}", markup=False)

    with shown:
        yield update_progress
