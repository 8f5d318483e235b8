"""How soon an event of a node's kernel is in the picture, and what watching costs at rest: simulated nodes behind real
SSH, in real time.

    python -m tests.bench.event_latency [--events 400] [--rest 30]

The nodes are a process of their own, and who watches them another, so that each is counted alone. Each event is a
change of a Primary's role on one node, with the node's own time stamp; it counts when a picture shows it. All clocks
are this machine's.
"""

from __future__ import annotations

import os
import resource
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Awaitable, Iterator
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING

import anyio
import click
from attrs import define, field, frozen

from orchestrator.cli.common import connect_to_nodes, wall_clock
from orchestrator.config import load
from orchestrator.node.lease import own_holder_id
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.remote_command import Command, CommandEffect
from orchestrator.run.engine import Engine
from orchestrator.run.journal import Journal
from orchestrator.run.progress_listener import SilentProgressListener
from orchestrator.supervisor.observe.observer import Observer
from states.model.state_enums import Direction
from states.watch.cluster_snapshot import ClusterSnapshot
from tests.bench.progress import Progress, table

if TYPE_CHECKING:
    from fixtures.sim.stage import Staging

GOAL = 0.010
"""Seconds from the event to the picture, p99, without the way through the network: there is none here."""
EVENT_SECONDS = 0.09
"""That one event takes in the mean, its pause included."""
SETTLED = 1.0
"""Seconds of real time after the last event in which its picture comes, were it a hundred times as late as it may
be."""
CPU, MEMORY = 0.005, 60.0
"""Of a core, and MiB, at rest, for one pair."""
EPOCH = 1_700_000_000.0
"""What a simulated machine adds to its clock, which is the monotonic clock of this machine, for its time stamps."""
FLIP = """n=0; while [ $n -lt {count} ]; do
drbdadm secondary r0; sleep 0.1$((n % 7 + 2)); drbdadm primary r0; sleep 0.1$((n % 5 + 4)); n=$((n + 1)); done"""
"""One after the other: a simulated process may run 0.1 s ahead of the clock. The pauses differ, or the look that one
event asks for would meet the next one every time, or never."""


@define
class Lag:
    """Takes pictures. `seconds`: from each event to the picture that shows it."""

    seconds: list[float] = field(factory=list)
    last: ClusterSnapshot | None = None
    _stamps: dict[str, str] = field(factory=dict)

    def tell(self, snapshot: ClusterSnapshot) -> None:
        """A picture."""
        now = anyio.current_time()
        for node, stamp in snapshot.stamps:
            if self.last is not None and self._stamps.get(node) != stamp:
                self.seconds.append(now - (datetime.fromisoformat(stamp).timestamp() - EPOCH))
            self._stamps[node] = stamp
        self.last = snapshot


@frozen
class Cost:
    """What some seconds took: CPU seconds, and resident KiB at their begin and end."""

    wall: float
    cpu: float
    before: int
    after: int


def used() -> float:
    """CPU seconds of this process so far."""
    own = resource.getrusage(resource.RUSAGE_SELF)
    return own.ru_utime + own.ru_stime


def resident() -> int:
    """KiB of this process in memory now."""
    return int(Path("/proc/self/statm").read_text().split()[1]) * resource.getpagesize() // 1024


async def brought_up(remote: NodeScriptRunner, folder: Path) -> None:
    """`up`, once."""
    with Journal(folder / "journal.jsonl", wall_clock) as journal:
        await Engine(
            remote, journal, remote.config.build_goal(Direction.UP), own_holder_id(), "bench", SilentProgressListener()
        ).run()


async def bench(path: Path, events: int, rest: float) -> tuple[Lag, Cost, Cost]:
    """A pair: at rest, then with so many events."""
    config, lag = load(path), Lag()
    async with connect_to_nodes(config) as remote:
        await brought_up(remote, path.parent)
        observer = Observer(remote, config.build_goal(Direction.UP), wall_clock)
        async with anyio.create_task_group() as group:
            group.start_soon(observer.run, lag.tell)
            await anyio.sleep(5)  # the start's own work is not the rest's
            idle = await spent(anyio.sleep(rest))
            lag.seconds.clear()
            flips = FLIP.format(count=events // 4)  # each round is two events, told by both nodes
            flip = Command(config.node_names[1], ("sh", "-c", flips), CommandEffect.IDEMPOTENT, 600.0)
            busy = await spent(remote.transport.run(flip))
            await anyio.sleep(SETTLED)
            group.cancel_scope.cancel()
    return lag, idle, busy


async def spent(work: Awaitable[object]) -> Cost:
    """What it took."""
    began, cpu, before = time.monotonic(), used(), resident()
    await work
    return Cost(time.monotonic() - began, used() - cpu, before, resident())


def told(lag: Lag, idle: Cost, busy: Cost) -> int:
    """Print it; 1 if a goal is missed."""
    ordered = sorted(lag.seconds)
    p99, share = ordered[int(len(ordered) * 0.99)], idle.cpu / idle.wall
    median, worst = statistics.median(ordered), ordered[-1]
    click.echo(
        table(
            (f"{len(ordered)} events, each seen after", "measured", "at most"),
            ("  median", f"{median * 1000:.1f} ms", ""),
            ("  99 of 100", f"{p99 * 1000:.1f} ms", f"{GOAL * 1000:.0f} ms"),
            ("  worst", f"{worst * 1000:.1f} ms", ""),
            ("CPU while they came", f"{busy.cpu / busy.wall:.2%} of a core", ""),
            (f"CPU at rest, {idle.wall:.0f} s", f"{share:.2%} of a core", f"{CPU:.2%}"),
            ("memory", f"{idle.after / 1024:.1f} MiB", f"{MEMORY:.0f} MiB"),
        )
    )
    click.echo(f"Load of this machine: {os.getloadavg()[0]:.1f} on {os.cpu_count()} cores.")
    return int(p99 > GOAL or share > CPU or idle.after / 1024 > MEMORY)


@contextmanager
def staged_apart(folder: Path, staging: Staging) -> Iterator[Path]:
    """A pair's cluster.toml. Its nodes are other machines: they take no time from the core that we and what we start
    are on. Else half of what was late was late because the simulator was let run in the middle of our write to it."""
    from fixtures.sim.stage import staged

    before = os.sched_getaffinity(0)
    own, *others = sorted(before)
    try:
        os.sched_setaffinity(0, others or [own])
        with staged(folder, staging) as (path,):
            os.sched_setaffinity(0, [own])
            yield path
    finally:
        os.sched_setaffinity(0, before)


@click.command()
@click.option("--events", default=400, show_default=True)
@click.option("--rest", default=30.0, show_default=True, help="Seconds.")
@click.option("--at", type=click.Path(path_type=Path), hidden=True, help="The cluster.toml of nodes that are there.")
def main(events: int, rest: float, at: Path | None) -> None:
    """Print how soon, and how much; exit 1 if a goal is missed."""
    if at is not None:
        raise click.exceptions.Exit(told(*anyio.run(bench, at, events, rest)))
    from fixtures.sim.stage import Staging  # a simulator takes memory: not in the process that is measured

    with (
        tempfile.TemporaryDirectory() as folder,
        staged_apart(Path(folder), Staging(cells=8, cell=0.01, fork=0.005)) as path,
    ):
        argv = (
            sys.executable,
            "-m",
            "tests.bench.event_latency",
            "--events",
            str(events),
            "--rest",
            str(rest),
            "--at",
            str(path),
        )
        with Progress(
            f"Watch a simulated pair for {rest:g} s at rest, then through {events} events",
            15 + rest + EVENT_SECONDS * events,
        ):
            code = subprocess.run(argv, check=False).returncode
        raise click.exceptions.Exit(code)


if __name__ == "__main__":
    main()
