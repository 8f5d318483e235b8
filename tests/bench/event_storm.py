"""Many pairs in trouble at once, watched by one process: how late is the news of a pair that has nothing to do with it?

    python -m tests.bench.event_storm [--pairs 50] [--events 200]

Simulated nodes behind real SSH, in real time. The one pair is in a process of its own, so that only who watches is
shared. Its events are counted alone first, then while every node of all other pairs tells its own as fast as its kernel
can.
"""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Callable
from contextlib import AsyncExitStack, ExitStack
from io import StringIO
from pathlib import Path

import anyio
import click
from attrs import define, evolve

from orchestrator.cli.common import connect_to_nodes
from orchestrator.config import load
from orchestrator.logs import BackgroundLogWriter, LogFormat
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.remote_command import Command, CommandEffect
from orchestrator.run.journal import Journal
from orchestrator.supervisor.daemon import freeze_startup_objects
from orchestrator.supervisor.listeners.create import create_listeners
from orchestrator.supervisor.listeners.metrics import SnapshotBoard
from orchestrator.supervisor.observe.fair_share import FairShareScheduler
from orchestrator.supervisor.observe.state_change_history import GAPS
from states.planning.repair.plan import OBSERVE
from states.watch.cluster_snapshot import ClusterSnapshot
from tests.bench.event_latency import EVENT_SECONDS, FLIP, SETTLED, Lag, brought_up
from tests.bench.many_clusters import Crowd
from tests.bench.progress import Progress, table
from tests.bench.repair_latency import clock, late, spread, supervising

GOAL = 0.100
"""Seconds that the others may delay the news of one pair."""
ASSEMBLED = 10
"""Pairs that are brought up at once."""
STARTED = 5.0
"""Seconds of real time for the start's own work, which is not the calm's."""
FLAT_OUT = re.sub(r"sleep [^;]+", "sleep 0.02", FLIP)


@define
class Storm:
    """Everybody's remotes; the first is the one pair's."""

    remotes: list[NodeScriptRunner]
    lag: Lag
    events: int

    async def calm(self) -> list[float]:
        """The one pair's events, alone: seconds until each was seen."""
        self.lag.seconds.clear()
        await self.flip(self.remotes[0], FLIP.format(count=self.events // 4))
        await anyio.sleep(SETTLED)
        return sorted(self.lag.seconds)

    async def storm(self) -> list[float]:
        """The same, while all others change as well."""
        async with anyio.create_task_group() as group:
            for remote in self.remotes[1:]:
                group.start_soon(self.flip, remote, FLAT_OUT.format(count=100_000))
            await anyio.sleep(SETTLED)
            found = await self.calm()
            group.cancel_scope.cancel()
        return found

    async def flip(self, remote: NodeScriptRunner, script: str) -> None:
        """Change the second node's role, again and again."""
        await remote.transport.run(
            Command(remote.config.node_names[1], ("sh", "-c", script), CommandEffect.IDEMPOTENT, 600.0)
        )


@define(eq=False)
class Ear:
    """A Listener that passes every picture on. `gaps`: how often a node's stream broke."""

    tell: Callable[[ClusterSnapshot], None]
    gaps: int = 0

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """See Listener."""
        self.gaps = snapshot.counts[GAPS]
        self.tell(snapshot)

    async def run(self) -> None:
        """See Listener."""
        await anyio.sleep_forever()


async def bench(paths: list[Path], events: int) -> tuple[list[float], list[float], int, int]:
    """Bring them all up, supervise them all; the one pair's lags in calm and storm, how many nodes are watched, and how
    often one was lost from sight. Nothing is repaired: a hand that makes Primaries Secondary all the time would only be
    hindered."""
    crowd, lag, places, turns = Crowd(), Lag(), anyio.CapacityLimiter(ASSEMBLED), FairShareScheduler()
    async with AsyncExitStack() as stack, anyio.create_task_group() as group:
        configs = [load(path) for path in paths]
        configs = [evolve(config, supervise=evolve(config.supervise, policy=OBSERVE)) for config in configs]
        remotes = [await stack.enter_async_context(connect_to_nodes(config)) for config in configs]

        async def assemble(remote: NodeScriptRunner, path: Path) -> None:
            async with places:
                await brought_up(remote, path.parent)

        async with anyio.create_task_group() as assembling:
            for remote, path in zip(remotes, paths, strict=True):
                assembling.start_soon(assemble, remote, path)
        board, log = SnapshotBoard(), stack.enter_context(BackgroundLogWriter(StringIO(), LogFormat.JSON)).log
        ears = [Ear(lag.tell), *(Ear(crowd.tell) for _ in remotes[1:])]
        for remote, path, ear in zip(remotes, paths, ears, strict=True):
            journal = stack.enter_context(Journal(path.parent / "supervised.jsonl", clock))
            group.start_soon(
                supervising(remote, journal, *create_listeners(remote.config, board, clock, log), ear, turns=turns).run
            )
        await crowd.until(2 * (len(paths) - 1))
        await anyio.sleep(STARTED)
        freeze_startup_objects()
        storm = Storm(remotes, lag, events)
        calm, stormy = await storm.calm(), await storm.storm()
        lost = sum(ear.gaps for ear in ears)
        group.cancel_scope.cancel()
    return calm, stormy, 2 * len(paths), lost


def told(calm: list[float], storm: list[float], nodes: int, lost: int) -> int:
    """Print it; 1 if the goal is missed."""
    click.echo(
        table(
            (f"{len(calm)} events of one pair, each seen after", "median", "99 of 100", "worst"),
            ("  alone", *spread(calm)),
            (f"  while {nodes - 2} other nodes change", *spread(storm)),
        )
    )
    click.echo(
        f"At most {GOAL * 1000:.0f} ms may be added for 99 of 100. Nodes lost from sight: {lost}. "
        f"Load of this machine: {os.getloadavg()[0]:.1f} on {os.cpu_count()} cores."
    )
    return int(late(storm) - late(calm) > GOAL or lost > 0)


@click.command()
@click.option("--pairs", type=click.IntRange(1), default=50, show_default=True)
@click.option("--events", type=click.IntRange(8), default=200, show_default=True)
@click.option(
    "--at",
    type=click.Path(path_type=Path),
    hidden=True,
    help="A list of cluster.toml of pairs that are there, as JSON.",
)
def main(pairs: int, events: int, at: Path | None) -> None:
    """Print both; exit 1 if the others delay it by more than 100 ms."""
    if at is not None:
        paths = [Path(text) for text in json.loads(at.read_text())]
        raise click.exceptions.Exit(told(*anyio.run(bench, paths, events)))
    from fixtures.sim.stage import Staging, staged  # not in the process that is measured

    with tempfile.TemporaryDirectory() as name, ExitStack() as stack:
        folder = Path(name)
        quiet = stack.enter_context(staged(folder / "one", Staging(cells=8, cell=0.01, fork=0.005)))
        others = stack.enter_context(
            staged(folder / "others", Staging(pairs=pairs, cells=4, cell=0.01, fork=0.005, seed=2), 1)
        )
        listed = folder / "pairs.json"
        listed.write_text(json.dumps([str(path) for path in (*quiet, *others)]))
        argv = (sys.executable, "-m", "tests.bench.event_storm", "--events", str(events), "--at", str(listed))
        with Progress(
            f"Watch one simulated pair, alone and while {pairs} others change", 25 + pairs + 2 * EVENT_SECONDS * events
        ):
            code = subprocess.run(argv, check=False).returncode
        raise click.exceptions.Exit(code)


if __name__ == "__main__":
    main()
