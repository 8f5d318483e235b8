"""Shares and exports as the kernel's clients see them, beside a hand-made pair under Pacemaker.

    python -m tests.bench.shares [--layout gfs2] [--runs 3] [--only orchestrate] [--part writes] [--state FILE]

It measures their pauses, a move with many SMB connections, and the speed of writes with and without safety.
"""

from __future__ import annotations

import json
import os
import re
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from itertools import pairwise
from pathlib import Path
from statistics import median

import click
from attrs import evolve, field, frozen

from fixtures.clients import judge
from fixtures.clients.crowd import PASSWORD, SHARE, USER, Crowd, checksums_command
from fixtures.lab import Lab, LabSpec, kernel
from fixtures.lab.containers import Container, containers
from fixtures.lab.notes import ADDRESS
from fixtures.lab.system import wait_until
from tests.bench.folder import bench_folder
from tests.bench.paired import Ratio, in_order, ratio_of_turns
from tests.bench.progress import Progress, table
from tests.bench.rounds import ORCHESTRATE, PACEMAKER, PRODUCTS, median_and_range
from tests.bench.shares_pairs import (
    EXPORT,
    MOUNT,
    UNSAFE_SHARE,
    DescribedGfs2,
    DescribedPair,
    DescribedWithWitness,
    HandMadeGfs2,
    HandMadePair,
    HandMadeWithSbd,
)
from tests.bench.watching import program_of_commit
from tests.lab.cluster import N1, N2
from tests.lab.resumed import keep, load

SPEC = LabSpec(memory=1500, disk=1024, flavour="full", client=True)
CLIENTS, EVENTS = ("cifs-hard", "nfs3", "nfs4.2"), ("move", "power cut")
CONNECTIONS, LARGE_MIB, SMALL_FILES = 200, 64, 600
PATIENCE_SECONDS, FILES_OF_A_TURN = 600, 200
TURNS = {"service": 30, "gfs2": 20}
"""Of writing. A witness has no part in that."""
LARGE_WRITES = {"service": 4, "gfs2": 1}
"""Of the large file in each turn, so that it takes about two seconds. On GFS2 nothing is deleted or overwritten,
because that can hang it on the lab's one processor (docs/guide/ctdb.md)."""
WRITTEN_DISK_MIB = {"service": 1024, "gfs2": 4096}
WRITES, CROWDS, PAUSES = PARTS = "writes", "crowds", "pauses"
PAIRS = {
    "service": {ORCHESTRATE: DescribedPair, PACEMAKER: HandMadePair},
    "witness": {ORCHESTRATE: DescribedWithWitness, PACEMAKER: HandMadeWithSbd},
    "gfs2": {ORCHESTRATE: DescribedGfs2, PACEMAKER: HandMadeGfs2},
}
THIRD_DEVICES = {DescribedWithWitness: {"witness": True}, HandMadeWithSbd: {"nodes": 3}}
GOAL_PAUSE_RATIOS = {"service": 0.5, "witness": 0.5, "gfs2": 1.0}
GOAL_BACK_SECONDS, GOAL_CROWDED_RATIO, GOAL_SPEED_RATIO = 2.0, 2.0, 0.95
PAUSE, BACK, CROWDED = "{}: {} waits, s", "{}: {} is back after the address, s", "move, {} connected: no address, s"
LARGE, SMALL = "share {}: one large file, MiB/s", "share {}: small files per second"
SMBCLIENT = f"smbclient -t {PATIENCE_SECONDS} -p 445 -U {USER}%{PASSWORD} //{ADDRESS}"
PREPARE_DESK = f"""
head -c {LARGE_MIB}M /dev/urandom >/run/large
mkdir /run/small && head -c {SMALL_FILES * 4}K /dev/urandom | split -b 4K - /run/small/small-
mkdir /run/turn && head -c {FILES_OF_A_TURN * 4}K /dev/urandom | split -b 4K - /run/turn/small-
ping -D -i 0.1 {ADDRESS} >/run/pings 2>&1 &
"""
Figures = Iterator[tuple[str, float]]


@frozen
class Figure:
    layout: str
    product: str
    what: str
    value: float
    load: float = field(factory=lambda: os.getloadavg()[0])
    in_turns: bool = False
    """Whether the other product has a figure of the same turn."""


@frozen
class Bench:
    pair: DescribedPair | HandMadePair
    desk: Container
    left: list[str] = field(factory=list)

    def get_whole(self) -> None:
        for node in (N1, N2):
            self.pair.lab.power_on(node)
        while self.left:
            self.pair.take_back(self.left.pop())
        assert wait_until(lambda: self.pair.whole() and self.pair.ready(), PATIENCE_SECONDS, 3), "it is not whole"

    def happen(self, event: str) -> float:
        """Returns when it began."""
        node, since = self.pair.serving(), time.time()
        if event == "move":
            self.pair.leave(node)
            self.left.append(node)
        else:
            self.pair.lab.power_off(node)
        return since

    def address_away(self, since: float) -> tuple[float, float]:
        """The longest time without an answer to a ping."""
        self.desk.run(f"ping -c 3 -i 0.2 -w 60 {ADDRESS}", check=True)
        answers = map(float, re.findall(r"\[([\d.]+)\] 64 bytes", self.desk.read("/run/pings")))
        return max((gap for gap in pairwise(answers) if gap[1] > since), key=lambda gap: gap[1] - gap[0])

    def seconds_of(self, share: str, commands: str) -> float:
        began = time.monotonic()
        done = self.desk.run(f'{SMBCLIENT}/{share} -c "$1" 2>&1', commands, timeout=PATIENCE_SECONDS, check=True)
        assert "NT_STATUS" not in done.stdout, done.stdout
        return time.monotonic() - began

    def small_files_per_second(self, share: str, turn: int) -> float:
        return FILES_OF_A_TURN / self._write(share, f"mkdir {turn}; cd {turn}; lcd /run/turn; prompt; mput *")

    def mib_per_second(self, share: str, turn: int, times: int) -> float:
        name = "large" if times > 1 else f"{turn}/large"
        return times * LARGE_MIB / self._write(share, "; ".join([f"put /run/large {name}"] * times))

    def _write(self, share: str, commands: str) -> float:
        seconds = self.seconds_of(share, commands)
        self.pair.both("sync")  # otherwise, the nodes write their caches out during the other pair's turn
        return seconds

    def crowded_moves(self, runs: int) -> Figures:
        connect = f"stdbuf -oL {SMBCLIENT}/{SHARE} -c 'pwd; notify /'"
        for number in (1, CONNECTIONS) * runs:
            self.get_whole()
            script = f"for _ in $(seq {number}); do ({connect} &) | grep -q '^Current directory' || exit; done"
            self.desk.run(script, timeout=PATIENCE_SECONDS, check=True)
            connected = self.pair.sh(self.pair.serving(), "ss -Htn state established sport = 445")
            assert connected.count(f"{self.desk.address}:") >= number, connected
            start, end = self.address_away(self.happen("move"))
            yield CROWDED.format(number), end - start

    def pauses(self, runs: int) -> Figures:
        crowd = Crowd(self.pair.folder, ADDRESS, habits=("save",), pace_seconds=0.2)

        def until_all_work() -> None:
            now = time.time()
            assert wait_until(lambda: not crowd.stalled(now), PATIENCE_SECONDS, 0.5), crowd.stalled(now)

        with crowd.on_kernel(self.pair.lab, EXPORT, CLIENTS):
            for event in EVENTS * runs:
                self.get_whole()
                until_all_work()
                since = self.happen(event)
                until_all_work()
                _, address_is_back = self.address_away(since)
                for client in CLIENTS:
                    start, end = judge.longest_pause(crowd.attempts, client, "save", since)
                    yield PAUSE.format(event, client), end - start
                    yield BACK.format(event, client), end - address_is_back
        found = json.loads(self.pair.lab.run(self.pair.serving(), checksums_command(MOUNT), check=True).stdout)
        yield "files that are wrong", len(list(judge.broken_promises(crowd.attempts, found)))


@contextmanager
def new_pair(layout: str, product: str, folder: Path, commit: str, disk: int = SPEC.disk) -> Iterator[Bench]:
    lab = Lab(folder / "lab")
    try:
        kind = PAIRS[layout][product]
        lab.up(evolve(SPEC, disk=disk, **THIRD_DEVICES.get(kind, {})))
        pair = kind(lab, folder)
        if commit:
            pair.program = program_of_commit(commit, folder / "source")
        pair.make()
        with containers(folder, ["desk"], network=lab.network) as (desk,):
            bench = Bench(pair, desk)
            bench.get_whole()
            desk.run(PREPARE_DESK, check=True)
            yield bench
    finally:
        lab.down()


def measure_writes(layout: str, products: tuple[str, ...], folder: Path, commit: str) -> Iterator[Figure]:
    """The pairs run at once and write in turns, because a machine's speed drifts by more than they differ."""
    with ExitStack() as stack:
        benches = {
            product: stack.enter_context(
                new_pair(layout, product, folder / f"w-{product}", commit, WRITTEN_DISK_MIB[layout])
            )
            for product in products
        }
        for bench in benches.values():
            bench.seconds_of(SHARE, "ls")  # the first login also reads Samba's libraries from the disk
        turns = TURNS[layout]
        progress = stack.enter_context(Progress(f"{layout}: writing", turns * len(products) * 10))
        for turn in range(turns):
            progress.now(f"turn {turn + 1} of {turns}", turn / turns)
            for share in (SHARE, UNSAFE_SHARE):
                for product in in_order(turn, products):
                    speed = benches[product].small_files_per_second(share, turn)
                    yield Figure(layout, product, SMALL.format(share), speed)
                for product in in_order(turn, products):
                    speed = benches[product].mib_per_second(share, turn, LARGE_WRITES[layout])
                    yield Figure(layout, product, LARGE.format(share), speed)


def measure_events(layout: str, product: str, folder: Path, commit: str, runs: int, parts: tuple[str, ...]) -> Figures:
    """On a pair that has the machine to itself."""
    has_crowds = layout != "witness" and CROWDS in parts and product == ORCHESTRATE
    if not has_crowds and PAUSES not in parts:
        return
    with new_pair(layout, product, folder / product, commit) as bench:
        if has_crowds:
            yield from bench.crowded_moves(runs)
        if PAUSES in parts:
            yield from bench.pauses(runs)


def values(figures: list[Figure], product: str, what: str) -> list[float]:
    return [one.value for one in figures if (one.product, one.what) == (product, what)]


def speed_ratio(figures: list[Figure], what: str) -> Ratio | None:
    ours, theirs = (values([one for one in figures if one.in_turns], product, what) for product in PRODUCTS)
    return ratio_of_turns(ours, theirs) if ours else None


def missed_goals(layout: str, figures: list[Figure]) -> list[str]:
    """A goal counts only if its figures were measured."""

    def of(what: str, product: str = ORCHESTRATE) -> float:
        return median(values(figures, product, what) or [float("nan")])

    most = {CROWDED.format(CONNECTIONS): GOAL_CROWDED_RATIO * of(CROWDED.format(1)), "files that are wrong": 0}
    for case in ((event, client) for event in EVENTS for client in CLIENTS):
        most[PAUSE.format(*case)] = GOAL_PAUSE_RATIOS[layout] * of(PAUSE.format(*case), PACEMAKER)
        most[BACK.format(*case)] = GOAL_BACK_SECONDS
    ratios = {what: speed_ratio(figures, what) for what in (LARGE.format(SHARE), SMALL.format(SHARE))}
    slow = [what for what, ratio in ratios.items() if ratio and ratio.mean < GOAL_SPEED_RATIO]
    return [what for what in most if of(what) > most[what]] + slow


def report(layout: str, figures: list[Figure]) -> str:
    """The ratio is our median by that of the hand-made pair. For writes, it is the mean ratio of the turns."""
    rows = []
    for what in dict.fromkeys(one.what for one in figures):
        ours, theirs = both = [values(figures, product, what) for product in PRODUCTS]
        ratio = f"{median(ours) / median(theirs):.2f}" if ours and theirs and median(theirs) > 0 else ""
        rows.append((what, *(median_and_range(each, "") for each in both), str(speed_ratio(figures, what) or ratio)))
    loads = (median_and_range([one.load for one in figures if one.product == product], "") for product in PRODUCTS)
    return table((f"{layout}: median (least to most)", *PRODUCTS, "ratio"), *rows, ("load of this machine", *loads, ""))


@click.command()
@click.option("--layout", "layouts", type=click.Choice(list(PAIRS)), multiple=True, default=list(PAIRS))
@click.option("--runs", type=click.IntRange(1), default=1, show_default=True, envvar="RUNS")
@click.option("--only", type=click.Choice(PRODUCTS), help="Measure one of the two.")
@click.option("--part", "parts", type=click.Choice(PARTS), multiple=True, default=PARTS, help="Measure only this.")
@click.option("--state", type=click.Path(path_type=Path), help="Add the figures to those in this file.")
@click.option("--commit", default="", help="Measure the `orchestrate` of this commit, and not this one.")
def main(
    layouts: tuple[str, ...], runs: int, only: str | None, parts: tuple[str, ...], state: Path | None, commit: str
) -> None:
    """Fails if a goal is missed. Needs root."""
    if os.geteuid() != 0:
        raise click.UsageError("the clients need root to enter the lab's network")
    if only != ORCHESTRATE and os.environ.get(kernel.VARIABLE) == kernel.UNSTABLE:
        raise click.UsageError(
            "Pacemaker's agent portblock needs a packet filter, and the kernel of Debian unstable has none. "
            f"Set {kernel.VARIABLE}={kernel.RELEASE}"
        )
    missed, products = [], (only,) if only else PRODUCTS
    for layout in layouts:
        with bench_folder() as name:
            kept = state or Path(name) / "figures.jsonl"
            if WRITES in parts and layout in TURNS:
                for figure in list(measure_writes(layout, products, Path(name), commit)):  # keeps no half turn
                    keep(kept, evolve(figure, in_turns=not only))
            for product in products:
                for what, value in measure_events(layout, product, Path(name), commit, runs, parts):
                    keep(kept, Figure(layout, product, what, value))
                    click.echo(f"{layout}, {product}: {what}: {value:.1f}", err=True)
            figures = [one for one in load(kept, Figure) if one.layout == layout]
        click.echo(report(layout, figures))
        missed += (f"{layout}: {what}" for what in missed_goals(layout, figures))
    if missed:
        raise SystemExit("\n  ".join(["the goal is missed:", *missed]))


if __name__ == "__main__":
    main()
