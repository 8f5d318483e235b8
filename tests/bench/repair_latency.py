"""How soon a fault is answered: from the kernel's event to the decision to repair it, to the first command, and to the
first that mends.

    python -m tests.bench.repair_latency [--events 120]

A simulated pair behind real SSH, in real time, with a whole supervisor beside it. Each event is a Primary that a hand
made Secondary; the supervisor makes it Primary again. The first command takes the lease and looks again, under it; the
next one is the step itself.

Between the events, after the same rest, a piece of work is timed that is always the same. What that takes longer than
at its best is the machine's doing: one whose processors are shared with others stretches everything, now and then by
milliseconds. So our own work for an answer is told, too: the kernel's count of our thread's time has no part in which
somebody else had the processor.
"""

from __future__ import annotations

import random
import statistics
import subprocess
import sys
import tempfile
import time
from bisect import bisect_left
from datetime import datetime
from pathlib import Path

import anyio
import click
from attrs import define, evolve, field, frozen

from fixtures.sim.stage import Staging
from fixtures.tapped import Tapped
from orchestrator.cli.common import connect_to_nodes
from orchestrator.config import load
from orchestrator.node.lease import own_holder_id
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.remote_command import Command, CommandEffect
from orchestrator.run.journal import Journal, Record, read_records
from orchestrator.supervisor.daemon import freeze_startup_objects
from orchestrator.supervisor.listeners.protocols import SnapshotListener
from orchestrator.supervisor.observe.fair_share import FairShareScheduler
from orchestrator.supervisor.observe.observer import Observer
from orchestrator.supervisor.supervisor import Supervisor
from states.model.goal import RunLedger
from states.model.state_enums import Direction, Role
from states.planning.repair.limits import RepairHistory
from states.watch.cluster_snapshot import ClusterSnapshot
from tests.bench.event_latency import EPOCH, brought_up, staged_apart
from tests.bench.progress import Progress, table

GOAL = 0.010
"""Seconds from the event to the decision, and to the first command, p99, without the way through the network: there is
none here."""
EVERY = 10
"""Events between two measurements of the machine."""
REST = (0.8, 0.9)
"""Seconds after the last hand: looks that a verdict asks for have a second between them."""
HAND = "sleep {rest:.3f}; drbdsetup secondary r0; sleep 0.3"
"""On the node itself, without reading its configuration first: that would be the simulator's work, and delay the
event's way to us. That it has ended is heard later: to take that in is no part of an answer."""
DECIDED, SENT = "its repair was decided", "the first command left"
PATIENCE = 30.0
"""Seconds for one repair."""


def clock() -> float:
    """What the simulated machines have for their time stamps."""
    return time.monotonic() + EPOCH


class Noting(Journal):
    """A journal that remembers when it was told of each repair: before its first command leaves."""

    def __init__(self, path: Path) -> None:
        super().__init__(path, clock)
        self.decided: list[float] = []

    def write(self, *records: Record, sync: bool = True, note: bool = False) -> None:
        """See Journal."""
        super().write(*records, sync=sync, note=note)
        self.decided += [clock() for record in records if record["kind"] == "repair"]


@define
class Answers:
    """A Listener: when each event happened that is repaired, by `clock`. `well`: all is as it was, after so many."""

    found: list[float] = field(factory=list)
    events: int = 0
    well: anyio.Event = field(factory=anyio.Event)
    _happened: float | None = None
    _before: frozenset[tuple[str, str]] = frozenset()

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """See Listener."""
        primaries = sum(side.role is Role.PRIMARY for node in snapshot.facts.nodes for _, side in node.sides)
        repairing = snapshot.doing.startswith("repairing")
        fresh = [
            datetime.fromisoformat(stamp).timestamp()
            for node, stamp in snapshot.stamps
            if (node, stamp) not in self._before
        ]
        if primaries == 2 and not repairing:
            self._before, self._happened = frozenset(snapshot.stamps), None
            if len(self.found) == self.events:
                self.well.set()
        elif fresh and len(self.found) < self.events:
            self._happened = self._happened or min(fresh)
            if repairing:
                self.found.append(self._happened)

    async def run(self) -> None:
        """See Listener."""
        await anyio.sleep_forever()


@frozen
class Measured:
    """`found`: when each event happened, and when its repair was decided. `news`, `commands`, `steps`: when each line
    about a demotion came, each command was sent and each step that mends, by `clock`. `busy`: news and commands again,
    by our thread's own time. `works`: seconds of each piece of work."""

    found: list[tuple[float, float]]
    news: list[float]
    commands: list[float]
    busy: tuple[list[float], list[float]]
    steps: list[float]
    works: list[float]

    def spans(self) -> dict[str, list[float]]:
        """Seconds from one thing to the next, in order, by what they are."""
        found = self.found
        heard = [next(at for at in self.news if at >= happened) for happened, _ in found]
        sent = [
            [next(at for at in times if at >= decision) for _, decision in found]
            for times in (self.commands, self.steps)
        ]
        return {
            "its news was here": sorted(at - happened for at, (happened, _) in zip(heard, found, strict=True)),
            DECIDED: sorted(decision - happened for happened, decision in found),
            "of that, from the news to the decision": sorted(
                decision - at for at, (_, decision) in zip(heard, found, strict=True)
            ),
            SENT: sorted(at - happened for at, (happened, _) in zip(sent[0], found, strict=True)),
            "the step that mends it left": sorted(
                at - happened for at, (happened, _) in zip(sent[1], found, strict=True)
            ),
            "our work, from the first news to the first command": sorted(self._work(*event) for event in found),
        }

    def _work(self, happened: float, decision: float) -> float:
        begun, done = bisect_left(self.news, happened), bisect_left(self.commands, decision)
        return self.busy[1][done] - self.busy[0][begun]


async def bench(path: Path, events: int) -> Measured:
    """So many events, and what came of them."""
    config = load(path)
    config = evolve(config, supervise=evolve(config.supervise, flaps=events, flap_window=1.0))
    async with connect_to_nodes(config) as remote:
        await brought_up(remote, path.parent)
        tapped = Tapped(remote.transport, "role:Secondary", clock)
        remote.transport = busy = Tapped(tapped, "role:Secondary", time.thread_time)
        with Noting(path.parent / "repairs.jsonl") as journal:
            answers = Answers()
            supervisor = supervising(remote, journal, answers)
            async with anyio.create_task_group() as group:
                group.start_soon(supervisor.run)
                works = await demote(remote, config.node_names[1], answers, events)
                group.cancel_scope.cancel()
    steps = [record["at"] for record in read_records(path.parent / "repairs.jsonl") if record["kind"] == "intent"]
    found = [(happened, next(at for at in journal.decided if at >= happened)) for happened in answers.found]
    return Measured(found, tapped.news, tapped.sent, (busy.news, busy.sent), steps, works)


def supervising(
    remote: NodeScriptRunner, journal: Journal, *listeners: SnapshotListener, turns: FairShareScheduler | None = None
) -> Supervisor:
    """As `orchestrate supervise` has it. `turns`: those of all who supervise in this process."""
    config = remote.config
    observer = Observer(
        remote,
        config.build_goal(Direction.UP),
        clock,
        own_holder_id(),
        ledger=RunLedger(),
        turns=turns or FairShareScheduler(),
        write=lambda **record: journal.write({"run": "supervise", **record}, note=True),
    )
    history = RepairHistory(config.supervise.flaps, config.supervise.flap_window)
    return Supervisor(
        config,
        remote,
        journal,
        observer,
        listeners,
        own_holder_id(),
        clock,
        lambda text, _: click.echo(text, err=True),
        history,
    )


async def demote(remote: NodeScriptRunner, node: str, answers: Answers, events: int) -> list[float]:
    """One after the other, each when all has been well for a while. Returns the seconds of the work between them.
    TimeoutError if a repair does not come."""
    dice, works = random.Random(1), []
    await answers.well.wait()
    freeze_startup_objects()
    for number in range(events):
        with anyio.fail_after(PATIENCE):
            await answers.well.wait()
            if number % EVERY == 0:
                await anyio.sleep(dice.uniform(*REST))
                works.append(work())
            answers.events, answers.well = answers.events + 1, anyio.Event()
            hand = HAND.format(rest=dice.uniform(*REST))
            await remote.transport.run(Command(node, ("sh", "-c", hand), CommandEffect.IDEMPOTENT, PATIENCE))
    await answers.well.wait()
    return works


def work() -> float:
    """Seconds for what is always the same: some milliseconds of what Python does all day."""
    begun, seen = clock(), {}
    for number in range(6000):
        seen[number % 100] = (number, str(number))
    return clock() - begun


def told(found: Measured) -> int:
    """Print it; 1 if the goal is missed."""
    spans = found.spans()
    click.echo(
        table(
            (f"{len(found.found)} faults; from the event until", "median", "99 of 100", "worst"),
            *((f"  {what}", *spread(seconds)) for what, seconds in spans.items()),
            (f"what this machine can do in {1000 * min(found.works):.1f} ms", *spread(sorted(found.works))),
        )
    )
    click.echo(
        f"At most {GOAL * 1000:.0f} ms may go by until 99 of 100 are decided, and until their first command has left."
    )
    return int(max(late(spans[DECIDED]), late(spans[SENT])) > GOAL)


def spread(seconds: list[float]) -> tuple[str, str, str]:
    """The median, what 99 of 100 stay below, and the worst; `seconds` in order."""
    return (
        f"{1000 * statistics.median(seconds):.1f} ms",
        f"{1000 * late(seconds):.1f} ms",
        f"{1000 * seconds[-1]:.1f} ms",
    )


def late(seconds: list[float]) -> float:
    """What 99 of 100 stay below; `seconds` in order."""
    return seconds[int(len(seconds) * 0.99)]


@click.command()
@click.option("--events", default=120, show_default=True)
@click.option("--at", type=click.Path(path_type=Path), hidden=True, help="The cluster.toml of nodes that are there.")
def main(events: int, at: Path | None) -> None:
    """Print how soon; exit 1 if the goal is missed. Each event takes some 1.3 s."""
    if at is not None:
        raise click.exceptions.Exit(told(anyio.run(bench, at, events)))
    with (
        tempfile.TemporaryDirectory() as folder,
        staged_apart(Path(folder), Staging(cells=8, cell=0.01, fork=0.005)) as path,
    ):
        argv = (sys.executable, "-m", "tests.bench.repair_latency", "--events", str(events), "--at", str(path))
        with Progress(f"Make a Primary Secondary {events} times, and see the supervisor repair it", 15 + 1.3 * events):
            code = subprocess.run(argv, check=False).returncode
        raise click.exceptions.Exit(code)


if __name__ == "__main__":
    main()
