"""`make bench`, second part: many pairs brought up by one process. `python -m tests.bench.many_pairs --pairs 64`

The pairs are simulated, in other processes, in real time and behind real SSH on loopback, two connections a pair. Here
is one event loop with an engine for each pair, with its own configuration, journal and connections. How long one pair
takes is set (`--fork`, `--cell`): as a modest node, some 10-15 s. The ratio says what it costs that there are many: the
wall of all by the longest critical path among them, which is that of `tests.bench.critical_path`: the longest chain
over the plan's needs, each item as its node's own clock has it. `--direct` leaves SSH out: the same worlds in this
process, reached by a call.
"""

from __future__ import annotations

import cProfile
import os
import resource
import statistics
import tempfile
import time
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, AsyncExitStack, ExitStack, asynccontextmanager
from pathlib import Path
from typing import Any

import anyio
import click
from attrs import define, evolve, field, frozen

from fixtures.sim.sessions import RealPace
from fixtures.sim.stage import Staging, stage, staged
from fixtures.sim.transport import SimLines
from fixtures.sim.world import World
from orchestrator.cli.common import connect_to_nodes, journal_path, wall_clock
from orchestrator.cli.plan import plan_to_json
from orchestrator.config import Config, load
from orchestrator.errors import OrchestrateError
from orchestrator.node.lease import own_holder_id
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.remote_command import Command
from orchestrator.run.engine import Engine
from orchestrator.run.journal import Journal, read_records
from orchestrator.run.progress_listener import SilentProgressListener
from orchestrator.transport import (
    CommandExited,
    CommandNotSent,
    Outcome,
    OutcomeUnknown,
    OutputByteStream,
    TransportFailure,
)
from states.model.state_enums import Direction
from states.planning.plan import build_plan
from tests.bench.critical_path import NODES, durations, longest
from tests.bench.progress import Progress, table

Reach = Callable[[Config], AbstractAsyncContextManager[NodeScriptRunner]]
MODEST = Staging(cells=16, mib=16, cell=0.4, fork=0.05)
"""The tempo of a pair: a process costs 50 ms, as on a small node, and 256 MiB are copied at 40 MiB/s."""
TICK = 0.01
"""Seconds between two looks at how late the event loop is."""


ROWS = (
    "pairs brought up at once",
    "time for all",
    "time for one (median)",
    "longest critical path",
    "time for all / critical path",
    "CPU of this process for one",
    "event loop late by (median)",
    "event loop late by (worst)",
)


class FailedError(click.ClickException):
    """A benchmark of something that does not work says so and nothing else."""


@frozen
class Pair:
    """One pair's bring-up, seconds: until its engine was through, and the longest chain over its plan's needs."""

    wall: float
    critical: float


@define
class Lateness:
    """How late the event loop came to a timer, seconds."""

    seen: list[float] = field(factory=list)

    async def watch(self) -> None:
        """Until cancelled."""
        while True:
            due = anyio.current_time() + TICK
            await anyio.sleep(TICK)
            self.seen.append(anyio.current_time() - due)


@frozen
class Cost:
    """What bringing up some pairs took: seconds of wall, of this process's CPU, of lateness at the median and at
    worst."""

    wall: float
    cpu: float
    late: tuple[float, float]
    pairs: tuple[Pair, ...]

    @property
    def critical(self) -> float:
        """The longest critical path of all pairs."""
        return max(pair.critical for pair in self.pairs)

    def column(self) -> tuple[str, ...]:
        """For the table; see ROWS."""
        each = statistics.median(pair.wall for pair in self.pairs)
        return (
            f"{len(self.pairs)}",
            f"{self.wall:.2f} s",
            f"{each:.2f} s",
            f"{self.critical:.2f} s",
            f"{self.wall / self.critical:.3f}",
            f"{self.cpu / len(self.pairs) * 1000:.0f} ms",
            f"{self.late[0] * 1000:.0f} ms",
            f"{self.late[1] * 1000:.0f} ms",
        )


# -- without SSH -------------------------------------------------------------------------------------------------------


@define(eq=False)
class Direct:
    """Commands to a world in this process; implements `orchestrator.transport.Transport`."""

    world: World

    async def run(self, command: Command) -> Outcome:
        """See Transport."""
        index = self.world.index(command.host)
        if not self.world.reachable(index):
            return CommandNotSent(TransportFailure.UNREACHABLE, "it is off")
        job = self.world.launch(
            index, ("timeout", "-k", "5", f"{command.limit:g}", *command.argv), "", RealPace(), "direct"
        )
        await job.over.wait()
        if job.finished is None:
            return OutcomeUnknown(TransportFailure.LOST, "it was torn away")
        return CommandExited(job.finished.code, job.finished.stdout.encode(), job.finished.stderr.encode(), job.span)

    @asynccontextmanager
    async def stream_lines(self, command: Command) -> AsyncIterator[SimLines]:
        """See Transport."""
        yield SimLines(self.world.drbd.follow(self.world.index(command.host)), None)

    def stream_bytes(self, command: Command, most: int) -> AbstractAsyncContextManager[OutputByteStream]:
        """See Transport. A bring-up saves no blocks."""
        raise RuntimeError("nothing is pulled in a bring-up")

    async def aclose(self) -> None:
        """See Transport."""


# -- a bring-up --------------------------------------------------------------------------------------------------------


async def bring_up(config: Config, remote: NodeScriptRunner, number: int) -> float:
    """One engine, as `orchestrate up` has it; seconds. Raises OrchestrateError."""
    began = time.monotonic()
    with Journal(journal_path(config), wall_clock) as journal:
        run_id = f"{int(wall_clock() * 1000):x}-{number}"
        await Engine(
            remote, journal, config.build_goal(Direction.UP), own_holder_id(), run_id, SilentProgressListener()
        ).run()
    wall: float = time.monotonic() - began
    return wall


async def planned(config: Config, reach: Reach) -> list[dict[str, Any]]:
    """The plan of one pair; all are alike."""
    async with reach(config) as remote:
        facts = await look_at_all_nodes(remote, zeros=True)
    # the value of a JSON document: a list of steps
    items: list[dict[str, Any]] = plan_to_json(build_plan(config.build_goal(Direction.UP), facts), facts)["items"]  # type: ignore[assignment]
    return items


async def critical_path(config: Config, remote: NodeScriptRunner, items: list[dict[str, Any]]) -> float:
    """As `tests.bench.critical_path.one_run` has it."""
    records = list(read_records(journal_path(config)))
    logs = {}
    for node in NODES:
        outcome = await remote.transport.run(Command(node, ("dmesg",)))
        logs[node] = outcome.stdout.decode() if isinstance(outcome, CommandExited) else ""
    looks = max(record["ended"] - record["began"] for record in records if record["kind"] == "looked")
    path: float = looks + longest(items, durations(records, items, logs))
    return path


def cpu(who: int = resource.RUSAGE_SELF) -> float:
    """Seconds this process has used, or its children that have ended."""
    used = resource.getrusage(who)
    spent: float = used.ru_utime + used.ru_stime
    return spent


async def measure(
    paths: list[Path], reach: Reach, items: list[dict[str, Any]], profile: cProfile.Profile | None = None
) -> Cost:
    """Bring all of them up at once. Raises FailedError if one does not get there."""
    configs = [load(path) for path in paths]
    walls: dict[int, float] = {}
    failed: list[str] = []
    late = Lateness()

    async def one(number: int) -> None:
        try:
            walls[number] = await bring_up(configs[number], remotes[number], number)
        except OrchestrateError as error:
            failed.append(f"{paths[number].parent.name}: {error}")

    async with AsyncExitStack() as stack:
        remotes = [await stack.enter_async_context(reach(config)) for config in configs]  # not connected yet
        before, began = cpu(), time.monotonic()
        if profile is not None:
            profile.enable()
        async with anyio.create_task_group() as watching:
            watching.start_soon(late.watch)
            async with anyio.create_task_group() as group:
                for number in range(len(configs)):
                    group.start_soon(one, number)
            watching.cancel_scope.cancel()
        if profile is not None:
            profile.disable()
        wall, used = time.monotonic() - began, cpu() - before
        if failed:
            raise FailedError(f"{len(failed)} of {len(configs)} pairs were not brought up; the first: {failed[0]}")
        taken = [await critical_path(config, remote, items) for config, remote in zip(configs, remotes, strict=True)]
    pairs = tuple(Pair(walls[number], critical) for number, critical in enumerate(taken))
    return Cost(wall, used, (statistics.median(late.seen), max(late.seen)), pairs)


async def over_ssh(
    folder: Path, staging: Staging, processes: int, profile: cProfile.Profile | None
) -> tuple[Cost, Cost]:
    """One pair alone, then all the others."""
    with ExitStack() as stack:
        (spare, alone) = stack.enter_context(staged(folder / "alone", evolve(staging, pairs=2)))
        items = await planned(load(spare), connect_to_nodes)
        single = await measure([alone], connect_to_nodes, items)
    with ExitStack() as stack:
        paths = []
        for number in range(processes):
            share = staging.pairs // processes + (number < staging.pairs % processes)
            paths += stack.enter_context(
                staged(folder / f"process-{number}", evolve(staging, pairs=share, seed=1000 * number + 7))
            )
        return single, await measure(paths, connect_to_nodes, items, profile)


async def directly(folder: Path, staging: Staging, profile: cProfile.Profile | None) -> tuple[Cost, Cost]:
    """The same in this process."""
    worlds: dict[Path, World] = {}

    @asynccontextmanager
    async def reach(config: Config) -> AsyncIterator[NodeScriptRunner]:
        yield NodeScriptRunner(config, Direct(worlds[config.path]), anyio.current_time)

    async with anyio.create_task_group() as group:
        made = await stage(folder, evolve(staging, pairs=staging.pairs + 2), group)
        worlds.update((path, world) for path, world, _ in made)
        spare, alone, *others = worlds
        items = await planned(load(spare), reach)
        single = await measure([alone], reach, items)
        many = await measure(others, reach, items, profile)
        group.cancel_scope.cancel()
    return single, many


@click.command()
@click.option("--pairs", type=click.IntRange(1), default=64, show_default=True)
@click.option(
    "--processes",
    type=click.IntRange(1),
    default=2,
    show_default=True,
    help="Over which the simulated nodes are spread.",
)
@click.option(
    "--fork", type=float, default=MODEST.fork, show_default=True, help="Seconds of a node for every process it starts."
)
@click.option(
    "--cell",
    type=float,
    default=MODEST.cell,
    show_default=True,
    help="Seconds for each of 16 pieces of the first copy.",
)
@click.option("--direct", is_flag=True, help="Without SSH, all in this process.")
@click.option(
    "--profile",
    "profiled",
    type=click.Path(path_type=Path),
    default=None,
    help="Where to write a profile of this process.",
)
def main(pairs: int, processes: int, fork: float, cell: float, direct: bool, profiled: Path | None) -> None:
    """Bring many simulated pairs up from one process and say what it cost."""
    staging = evolve(MODEST, pairs=pairs, fork=fork, cell=cell)
    profile = cProfile.Profile() if profiled is not None else None
    busy = os.getloadavg()[0]
    with tempfile.TemporaryDirectory(prefix="bench-pairs-") as scratch:
        folder = Path(scratch)
        for name in ("alone", *(f"process-{number}" for number in range(processes))):
            (folder / name).mkdir()
        with Progress(
            f"Bring up one simulated pair, then {pairs} at once, {'without' if direct else 'over'} SSH",
            40 + 0.5 * pairs,
        ):
            if direct:
                single, many = anyio.run(directly, folder, staging, profile)
            else:
                single, many = anyio.run(over_ssh, folder, staging, processes, profile)
    if profile is not None:
        profile.dump_stats(str(profiled))
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
    click.echo(table(*zip(ROWS, single.column(), many.column(), strict=True)))
    click.echo(
        f"All take {many.wall / single.wall:.2f} times as long as one alone. This process had up to {peak:.0f} MiB. "
        f"Load of this machine before: {busy:.1f} on {os.cpu_count()} cores."
    )


if __name__ == "__main__":
    main()
