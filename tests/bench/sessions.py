"""Hundreds of SMB sessions with open files, through a move, a power cut and the node's return, in both layouts.

    python -m tests.bench.sessions [--sessions 400] [--layout both] [--part faults] [--state FILE]

It also measures how fast many clients write and read at once. docs/reference/speed.md has the method.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from random import Random
from statistics import median

import click
from attrs import define, evolve, frozen

from fixtures.clients.administrators import WithCommands
from fixtures.clients.crowd import PASSWORD, SHARE, USER
from fixtures.clients.program import FailedError, Session
from fixtures.clients.rights import PEOPLE
from fixtures.lab import LabError, LabSpec
from fixtures.lab.layout import MGMT_HOST
from fixtures.torture import judge
from fixtures.torture.file_server import FileServer
from fixtures.torture.owner import ASK_AGAIN_SECONDS, forecasts
from fixtures.torture.pair import NODE_SECONDS, NODES, SHARES_IN_OFFICE, SHARES_ON_GFS2, StuckError
from fixtures.torture.rounds import keep_logs
from tests.bench.progress import Progress, table
from tests.bench.sessions_crowd import MOST_SESSIONS, Login, Sessions
from tests.lab.resumed import keep, load

BOTH, ONE = "both", "one"
KINDS = {BOTH: SHARES_ON_GFS2, ONE: SHARES_IN_OFFICE}
SPEEDS, FAULTS = PARTS = "speeds", "faults"
NODE_MIB, SESSION_MIB = 900, 6
"""After a power cut, one node has an smbd for each session."""
PATIENCE_SECONDS = 900
BUSY_CLIENTS, FILE_MIB, SPEED_SECONDS, SPEED_RUNS = 40, 2, 10, 3
EXPECTED_SECONDS = {"build": 180, SPEEDS: 100, FAULTS: 620}
GOAL_CROWDED_RATIO, GOAL_RETURN_SECONDS = 2.0, 3.0

LONE_MOVE, MOVE, MOVE_BACK, CUT, RETURN = "move of one session", "move", "move back", "power cut", "return"
COMMAND, OTHERS = "{}: the command takes, s", "{}: the other node's clients wait, s"
Figures = Iterator[tuple[str, float]]


@frozen
class Figure:
    layout: str
    what: str
    value: float


@define
class Office(FileServer):
    """An owner's pair with one user, and without the clients of `make torture`."""

    sessions: int = 0

    @property
    def spec(self) -> LabSpec:
        return evolve(super().spec, memory=NODE_MIB + SESSION_MIB * self.sessions, client=False)

    @property
    def has_defaults(self) -> bool:
        return True

    def _start_clients(self) -> None:
        WithCommands(self.succeed).add(USER, PASSWORD, PEOPLE)

    def places(self) -> dict[str, str]:
        """The node of each address that has one."""
        states = ((node, self.reporters.latest.get(node)) for node in NODES)
        return {address: node for node, state in states if state for address in state.addresses}

    def connections(self, node: str) -> int:
        """Those from this machine to an address that the node has now."""
        if not self.lab.is_on(node):
            return 0
        show = f"ss -Htn state established sport = 445 dst {MGMT_HOST}"
        listed = self.lab.run(node, show, timeout=NODE_SECONDS, check=True).stdout
        return sum(listed.count(f"{address}:445") for address, place in self.places().items() if place == node)


@frozen
class Bench:
    pair: Office
    tell: Callable[[str], None]

    def speeds(self) -> Figures:
        """All clients have logged in before the clock starts. Each one reads the file that its neighbour has written,
        which is at the other address."""
        source = self.pair.folder / "source"
        source.write_bytes(Random(0).randbytes(FILE_MIB << 20))
        self.tell(f"{BUSY_CLIENTS} clients log in")
        with ExitStack() as stack, ThreadPoolExecutor(BUSY_CLIENTS) as pool:
            clients = [self._smbclient(stack, number) for number in range(BUSY_CLIENTS)]
            orders = {
                "write": [f"put {source} busy-{number}" for number in range(BUSY_CLIENTS)],
                "read": [f"get busy-{(number + 1) % BUSY_CLIENTS} /dev/null" for number in range(BUSY_CLIENTS)],
            }
            for verb in tuple(orders) * SPEED_RUNS:
                self.tell(f"{BUSY_CLIENTS} clients {verb}")
                began = time.monotonic()
                files = sum(pool.map(_repeat, clients, orders[verb], [began + SPEED_SECONDS] * BUSY_CLIENTS))
                yield f"{BUSY_CLIENTS} clients {verb}, MiB/s", files * FILE_MIB / (time.monotonic() - began)

    def _smbclient(self, stack: ExitStack, number: int) -> Session:
        share = f"//{self.pair.addresses[number % len(self.pair.addresses)]}/{SHARE}"
        options = ("-s", "/dev/null", "-p", "445", "-t", str(PATIENCE_SECONDS), "-U", f"{USER}%{PASSWORD}")
        argv, pipe = [*self.pair.lab.network.enter(), "stdbuf", "-i0", "-oL", "smbclient", *options], subprocess.PIPE
        program = stack.enter_context(
            subprocess.Popen([*argv, share], 0, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT)
        )
        stack.callback(program.kill)
        session = Session(program.stdin, program.stdout)
        session.type("cd /")
        return session

    def faults(self, number: int) -> Figures:
        pair, sessions = self.pair, Sessions(self.pair.addresses)
        with sessions.running(pair.lab.network.enter(), Login(SHARE, USER, PASSWORD), pair.folder / "sessions.txt"):
            sessions.grow_to(len(pair.addresses))
            self._until_all_work(sessions, "the first sessions begin")
            yield from (one for one in self._moves(sessions, LONE_MOVE) if one[0] == COMMAND.format(LONE_MOVE))
            sessions.grow_to(number)
            self._until_all_work(sessions, "the sessions begin")
            yield from self._spread("at first")
            yield from self._moves(sessions, MOVE)
            self.until_ready()
            node, other = self._node_in_use_and_other()
            yield from self._event(sessions, CUT, lambda: pair.cut_power(node), {other})
            yield from self._event(sessions, RETURN, self.until_ready, {other} if pair.one_serves else set(NODES))
        if found := [*sessions.damage(), *judge.healthy_nodes_fenced(pair.history(with_files=False))]:
            raise StuckError("; ".join(found[:10]))

    def _moves(self, sessions: Sessions, name: str) -> Figures:
        pair, (node, other) = self.pair, self._node_in_use_and_other()
        words = ("move", "files") if pair.one_serves else ("move", "--from", node)
        yield from self._event(sessions, name, lambda: pair.succeed(words), {other})
        if not pair.one_serves:
            yield from self._event(sessions, MOVE_BACK, lambda: pair.succeed(("move", "--back")), set(NODES))

    def _event(self, sessions: Sessions, name: str, happen: Callable[[], object], serving: set[str]) -> Figures:
        """`serving`: the nodes that have addresses afterwards."""
        pair = self.pair
        self.tell(name)
        pair.note(f"== {name}")
        before, since = pair.places(), time.time()
        happen()
        if name not in (CUT, RETURN):
            yield COMMAND.format(name), time.time() - since

        def placed() -> bool:
            places = pair.places()
            return len(places) == len(pair.addresses) and set(places.values()) == serving

        if not pair.wait(placed, PATIENCE_SECONDS):
            raise StuckError(f"after the {name}, the addresses are not on {' and '.join(serving)}: {pair.places()}")
        self._until_all_work(sessions, name)
        stayed = [address for address, node in pair.places().items() if before[address] == node]
        if len(stayed) < len(pair.addresses):
            yield f"{name}: all have noticed after, s", sessions.seconds_until_all_know(since)
            yield f"{name}: all work again after, s", sessions.seconds_until_all_work(since)
        if stayed:
            yield OTHERS.format(name), sessions.pause_seconds(stayed[0], since)
        yield f"{name}: sessions that connect again", len(sessions.interrupted(since))
        yield f"{name}: those that keep their handle", len(sessions.resumed(since))
        yield from self._spread(name)

    def _spread(self, name: str) -> Figures:
        for node in NODES:
            yield f"{name}: sessions on {node}", self.pair.connections(node)

    def _node_in_use_and_other(self) -> tuple[str, str]:
        node = self.pair.places()[self.pair.addresses[0]]
        return node, next(one for one in NODES if one != node)

    def _until_all_work(self, sessions: Sessions, name: str) -> None:
        since = time.time()
        while waiting := sessions.waiting(since):
            if time.time() > since + PATIENCE_SECONDS:
                raise StuckError(f"{name}: {waiting} sessions have not written for {PATIENCE_SECONDS} s")
            self.tell(f"{name}: {sessions.number - waiting} of {sessions.number} have written")
            self.pair.wait(lambda: not sessions.waiting(since), 10)

    def until_ready(self) -> None:
        """Switch a node on if it is off. Nobody types a command."""
        pair, deadline = self.pair, time.monotonic() + PATIENCE_SECONDS
        pair.mend()
        if not pair.wait(pair.is_whole, PATIENCE_SECONDS):
            raise StuckError(f"the pair does not get whole by itself: {pair.reporters.latest}")
        while (status := pair.status())["advice"] or any(one["needs_person"] for one in forecasts(status).values()):
            if time.monotonic() > deadline:
                raise StuckError(f"the pair does not get ready by itself: {status['advice'] or status['what_if']}")
            pair.wait(lambda: False, ASK_AGAIN_SECONDS)


def _repeat(client: Session, order: str, end: float) -> int:
    """Returns how often the client has carried out the order."""
    done = 0
    while time.monotonic() < end:
        client.type(order)
        done += 1
    return done


def measure(layout: str, folder: Path, number: int, parts: tuple[str, ...], progress: Progress) -> Figures:
    """On a new pair. After a failure, its logs stay in `folder`."""
    pair = Office(KINDS[layout], folder, (sys.executable, "-m", "orchestrator"), threading.Event(), sessions=number)
    bench = Bench(pair, lambda doing: progress.now(f"{layout}: {doing}"))
    folder.mkdir()
    try:
        bench.tell("a new pair is being made")
        pair.build("")
        bench.until_ready()
        if SPEEDS in parts:
            yield from bench.speeds()
        if FAULTS in parts:
            yield from bench.faults(number)
    except (StuckError, LabError, FailedError) as error:
        keep_logs(pair, [str(error)])
        raise SystemExit(f"{layout}: {error}\nLogs: {folder}") from error
    finally:
        pair.close()


def medians(figures: list[Figure], layout: str) -> dict[str, float]:
    own = [one for one in figures if one.layout == layout]
    return {what: median(one.value for one in own if one.what == what) for what in dict.fromkeys(o.what for o in own)}


def crowded_ratio(measured: dict[str, float]) -> float | None:
    """The time of a move with all sessions, by that with one for each address."""
    crowded, lone = (measured.get(COMMAND.format(name)) for name in (MOVE, LONE_MOVE))
    return crowded / lone if crowded and lone else None


def missed_goals(figures: list[Figure]) -> list[str]:
    """The goals are those of the layout in which both nodes serve. One counts only if it was measured."""
    measured = medians(figures, BOTH)
    ratio, pause = crowded_ratio(measured) or 0, measured.get(OTHERS.format(RETURN), 0)
    goals = {
        f"a move takes {ratio:.1f} times as long as with one session": ratio <= GOAL_CROWDED_RATIO,
        f"a node's return stops the other node's clients for {pause:.1f} s": pause <= GOAL_RETURN_SECONDS,
    }
    return [words for words, met in goals.items() if not met]


def report(figures: list[Figure]) -> str:
    """The ratio is the figure with both nodes serving, divided by that with one."""
    both, one = (medians(figures, layout) for layout in KINDS)

    def row(what: str, *values: float | None) -> tuple[str, ...]:
        ratio = f"{values[0] / values[1]:.2f}" if all(values) and what.endswith((", s", "/s")) else ""
        return what, *("" if value is None else f"{value:.1f}".removesuffix(".0") for value in values), ratio

    return table(
        ("", "both serve", "one serves", "ratio"),
        *(row(what, both.get(what), one.get(what)) for what in both | one),
        row(f"a move takes so many times as long as a {LONE_MOVE}", crowded_ratio(both), crowded_ratio(one)),
    )


@click.command()
@click.option("--sessions", "number", type=click.IntRange(4, MOST_SESSIONS), default=400, show_default=True)
@click.option("--layout", "layouts", type=click.Choice(list(KINDS)), multiple=True, default=list(KINDS))
@click.option("--part", "parts", type=click.Choice(PARTS), multiple=True, default=PARTS, help="Measure only this.")
@click.option("--state", type=click.Path(path_type=Path), help="Add the figures to those in this file.")
def main(number: int, layouts: tuple[str, ...], parts: tuple[str, ...], state: Path | None) -> None:
    """Fails if a session does not come back, a record is lost, a healthy node is fenced, or a goal is missed. Needs
    root."""
    if os.geteuid() != 0:
        raise click.UsageError("the clients need root to enter the lab's network")
    folder = Path(tempfile.mkdtemp(prefix="bench-"))
    kept = state or folder / "figures.jsonl"
    seconds = len(layouts) * sum(EXPECTED_SECONDS[part] for part in ("build", *parts))
    with Progress(f"{number} sessions", seconds) as progress:
        for layout in dict.fromkeys(layouts):
            for what, value in measure(layout, folder / layout, number, parts, progress):
                keep(kept, Figure(layout, what, value))
                progress.now(f"{layout}: {what}: {value:.1f}")
    figures = load(kept, Figure)
    shutil.rmtree(folder)
    click.echo(f"{report(figures)}\nload of this machine in the last 15 minutes: {os.getloadavg()[2]:.1f}")
    if missed := missed_goals(figures):
        raise SystemExit("\n  ".join(["the goal is missed:", *missed]))


if __name__ == "__main__":
    main()
