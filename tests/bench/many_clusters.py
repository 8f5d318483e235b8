"""Many clusters watched by one process: memory and CPU for each, and how late its event loop is. Simulated nodes behind
real SSH.

    python -m tests.bench.many_clusters [--pairs 100] [--rest 30]

The pairs are as they were unpacked, and nothing happens on them: this is what watching itself costs.
"""

from __future__ import annotations

import json
import os
import statistics
import subprocess
import sys
import tempfile
from contextlib import AsyncExitStack, ExitStack
from pathlib import Path

import anyio
import click
from attrs import define, field

from orchestrator.cli.common import connect_to_nodes, wall_clock
from orchestrator.config import load
from orchestrator.supervisor.observe.observer import Observer
from states.model.state_enums import Direction
from states.watch.cluster_snapshot import ClusterSnapshot
from tests.bench.event_latency import Cost, resident, spent
from tests.bench.progress import Progress, table

TICK = 0.05
"""Seconds between two questions how late the event loop is."""


@define
class Crowd:
    """Everybody's pictures: only who is followed by now."""

    followed: dict[str, int] = field(factory=dict)
    late: list[float] = field(factory=list)
    _news: anyio.Event = field(factory=anyio.Event)

    def tell(self, snapshot: ClusterSnapshot) -> None:
        """A picture."""
        self.followed[snapshot.cluster] = len(snapshot.followed)
        self._news.set()

    async def until(self, nodes: int) -> None:
        """So many nodes are followed. Raises TimeoutError."""
        with anyio.fail_after(60 + nodes):
            while sum(self.followed.values()) < nodes:
                self._news = anyio.Event()
                await self._news.wait()

    async def watch(self) -> None:
        """How late a timer comes."""
        while True:
            due = anyio.current_time() + TICK
            await anyio.sleep(TICK)
            self.late.append(anyio.current_time() - due)


async def bench(paths: list[Path], rest: float) -> tuple[int, Cost, Crowd]:
    """Watch them all; KiB resident with the first alone, and what the rest cost. TimeoutError if they are not all
    followed in time."""
    first, crowd = 0, Crowd()
    async with AsyncExitStack() as stack, anyio.create_task_group() as group:
        for count, path in enumerate(paths, 1):
            config = load(path)
            remote = await stack.enter_async_context(connect_to_nodes(config))
            group.start_soon(Observer(remote, config.build_goal(Direction.UP), wall_clock).run, crowd.tell)
            if count == 1:
                await crowd.until(2)
                first = resident()
        await crowd.until(2 * len(paths))
        await anyio.sleep(10)  # the start's own work is not the rest's
        group.start_soon(crowd.watch)
        cost = await spent(anyio.sleep(rest))
        group.cancel_scope.cancel()
    return first, cost, crowd


def told(pairs: int, first: int, cost: Cost, crowd: Crowd) -> None:
    """Print it."""
    late = sorted(crowd.late)
    click.echo(
        table(
            ("watched by one process", f"{pairs} pairs", "each"),
            ("memory", f"{cost.after / 1024:.1f} MiB", f"{(cost.after - first) / max(1, pairs - 1):.0f} KiB"),
            ("CPU, of a core", f"{cost.cpu / cost.wall:.1%}", f"{cost.cpu / cost.wall / pairs:.3%}"),
            ("event loop late by (median)", f"{statistics.median(late) * 1000:.1f} ms", ""),
            ("event loop late by (worst)", f"{late[-1] * 1000:.0f} ms", ""),
        )
    )
    click.echo(
        f"The first pair's memory is not in `each`. Load of this machine: {os.getloadavg()[0]:.1f} on {os.cpu_count()} "
        "cores."
    )


@click.command()
@click.option("--pairs", type=click.IntRange(1), default=100, show_default=True)
@click.option("--rest", default=30.0, show_default=True, help="Seconds.")
@click.option(
    "--at",
    type=click.Path(path_type=Path),
    hidden=True,
    help="A list of cluster.toml of pairs that are there, as JSON.",
)
def main(pairs: int, rest: float, at: Path | None) -> None:
    """Print what each costs."""
    if at is not None:
        paths = [Path(text) for text in json.loads(at.read_text())]
        told(len(paths), *anyio.run(bench, paths, rest))
        return
    from fixtures.sim.stage import Staging, staged  # not in the process that is measured

    share = 50  # pairs of one simulator
    with tempfile.TemporaryDirectory() as name, ExitStack() as stack:
        folder = Path(name)
        parts = [Staging(pairs=min(share, pairs - first), cells=4, seed=first + 1) for first in range(0, pairs, share)]
        found = [
            path
            for number, part in enumerate(parts)
            for path in stack.enter_context(staged(folder / str(number), part, number * share + 1))
        ]
        listed = folder / "pairs.json"
        listed.write_text(json.dumps([str(path) for path in found]))
        argv = (sys.executable, "-m", "tests.bench.many_clusters", "--rest", str(rest), "--at", str(listed))
        with Progress(f"Watch {pairs} simulated pairs at rest from one process", 20 + rest + 0.4 * pairs):
            code = subprocess.run(argv, check=False).returncode
        raise click.exceptions.Exit(code)


if __name__ == "__main__":
    main()
