"""Hours of watching a cluster at rest, in virtual time: what it holds in memory at the beginning and at the end.

    python -m tests.bench.memory_over_a_day [--hours 6]

The whole file server on simulated nodes; nodes and observer are in one process, so both would show that they grow.
"""

from __future__ import annotations

import gc
import resource
import time
from pathlib import Path

import anyio
import click
from attrs import define

from fixtures.sim.layers.stage import Scene, play
from fixtures.sim.transport import SimTransport
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.supervisor.observe.observer import Observer
from states.model.state_enums import Direction
from states.watch.cluster_snapshot import ClusterSnapshot
from tests.bench.progress import Progress, table

HOUR = 3600
"""Seconds of virtual time: nothing is waited for."""
GROWTH = 1024
"""KiB that may be added."""


def resident() -> int:
    """KiB of this process in memory now, without the cycles that Python would collect some time."""
    gc.collect()
    return int(Path("/proc/self/statm").read_text().split()[1]) * resource.getpagesize() // 1024


@define
class Day:
    """What came of it. `first`, `last`: KiB resident, after one hour and at the end; `cpu`: seconds of this process in
    between."""

    snapshots: int = 0
    first: int = 0
    last: int = 0
    cpu: float = 0.0
    lines: int = 0
    looks: int = 0

    def tell(self, snapshot: ClusterSnapshot) -> None:
        """A picture; nobody keeps it."""
        self.snapshots += 1
        self.lines, self.looks = snapshot.counts["lines"], snapshot.counts["looks"]

    async def live(self, scene: Scene, hours: int, progress: Progress) -> None:
        """Bring it up, and watch."""
        await scene.brought_up()
        world = scene.world
        remote = NodeScriptRunner(world.config, SimTransport(world, "observer"), world.now)
        observer = Observer(remote, world.config.build_goal(Direction.UP), world.now)
        async with anyio.create_task_group() as group:
            group.start_soon(observer.run, self.tell)
            await anyio.sleep(HOUR)
            self.first, began = resident(), time.process_time()
            for hour in range(1, hours):
                progress.now(f"hour {hour + 1} of {hours}", hour / hours)
                await anyio.sleep(HOUR)
            self.last, self.cpu = resident(), time.process_time() - began
            group.cancel_scope.cancel()


@click.command()
@click.option("--hours", type=click.IntRange(2), default=6, show_default=True)
def main(hours: int) -> None:
    """Print it; exit 1 if it grew."""
    day = Day()
    with Progress(f"Watch a simulated file server at rest, {hours} hours on a virtual clock", 5 * hours) as progress:
        play(1, lambda scene: day.live(scene, hours, progress))
    click.echo(
        table(
            (f"{hours} virtual hours at rest", "measured", "at most"),
            ("memory after an hour", f"{day.first / 1024:.1f} MiB", ""),
            ("memory at the end", f"{day.last / 1024:.1f} MiB", f"{(day.first + GROWTH) / 1024:.1f} MiB"),
            ("CPU, simulator included", f"{day.cpu:.0f} s", ""),
            ("lines, looks, pictures", f"{day.lines}, {day.looks}, {day.snapshots}", ""),
        )
    )
    raise click.exceptions.Exit(int(day.last - day.first > GROWTH))


if __name__ == "__main__":
    main()
