"""Plays the same events with `orchestrate` and with Pacemaker, keeps each result, and compares them."""

from __future__ import annotations

import math
import os
import random
import statistics
import time
from collections.abc import Callable
from pathlib import Path

import click
from attrs import define, field, frozen

from fixtures.lab import Lab
from tests.bench.folder import bench_folder
from tests.lab.resumed import keep, load

ORCHESTRATE, PACEMAKER = PRODUCTS = ("orchestrate", "Pacemaker")
MONITOR_SECONDS = 10
"""How often Pacemaker looks at a unit."""


@frozen
class Pause:
    """What came of one event. `waited`: seconds. `load`: of this machine."""

    product: str
    event: str
    number: int
    waited: float
    load: float


@define
class Rounds:
    """Plays all events `runs` times with each product, until the time is `over`. `state`: the file with what is
    done."""

    events: tuple[str, ...]
    products: tuple[str, ...]
    runs: int
    state: Path
    over: float = math.inf
    done: list[Pause] = field(init=False)

    def __attrs_post_init__(self) -> None:
        self.done = load(self.state, Pause)

    def left(self, product: str) -> list[tuple[int, str]]:
        """The events that this product still has to go through."""
        known = {(one.number, one.event) for one in self.done if one.product == product}
        runs = self.runs if product in self.products else 0
        return [(number, event) for number in range(runs) for event in self.events if (number, event) not in known]

    def play(self, product: str, happen: Callable[[str, int], float]) -> None:
        """Let what is left happen. `happen` gets the event and the number of the run, and returns seconds."""
        began, left = time.monotonic(), self.left(product)
        for played, (number, event) in enumerate(left, 1):
            if time.monotonic() > self.over:
                return
            pause = Pause(product, event, number, round(happen(event, number), 2), round(os.getloadavg()[0], 1))
            self.done.append(pause)
            keep(self.state, pause)
            minutes = (len(left) - played) * (time.monotonic() - began) / played / 60
            click.echo(
                f"{product}: {event}: {pause.waited:.1f} s (load {pause.load}). About {minutes:.0f} min left", err=True
            )

    def _pauses(self, event: str) -> list[list[float]]:
        return [[one.waited for one in self.done if (one.product, one.event) == (name, event)] for name in PRODUCTS]

    def ratio(self, event: str) -> float | None:
        """Our median divided by Pacemaker's; None if one of them was not measured."""
        ours, others = self._pauses(event)
        return statistics.median(ours) / statistics.median(others) if ours and others else None

    def table(self) -> str:
        """Each event by product."""
        lines = [f"{'clients wait: median (least to most)':38}" + "".join(f"{name:>30}" for name in PRODUCTS)]
        for event in self.events:
            ratio = self.ratio(event)
            cells = "".join(f"{median_and_range(pauses):>30}" for pauses in self._pauses(event))
            lines.append(f"{event:38}{cells}{f'   ratio {ratio:.2f}' if ratio else ''}")
        loads = ([one.load for one in self.done if one.product == name] for name in PRODUCTS)
        lines.append(f"{'load of this machine':38}" + "".join(f"{median_and_range(each, ''):>30}" for each in loads))
        return "\n".join(lines)


def median_and_range(values: list[float], unit: str = " s") -> str:
    """A cell of a table."""
    return (
        f"{statistics.median(values):.1f}{unit} ({min(values):.1f} to {max(values):.1f}), n={len(values)}"
        if values
        else "-"
    )


def at_any_moment(number: int) -> None:
    """Let a seeded part of the time between two monitor operations pass. Else each fault would come right after one of
    them."""
    time.sleep(random.Random(number).uniform(0, MONITOR_SECONDS))


def command(events: tuple[str, ...], measure: Callable[[Lab, Path, Rounds], None]) -> click.Command:
    """The command line of a bench. `measure` gets a lab that is not up yet, and a folder."""

    @click.command()
    @click.option("--runs", type=click.IntRange(1), default=1, show_default=True, envvar="RUNS")
    @click.option("--only", type=click.Choice(PRODUCTS), help="Measure one of the two.")
    @click.option("--without-pacemaker", is_flag=True, hidden=True)
    @click.option("--minutes", type=float, default=math.inf, help="Begin nothing new after so many minutes.")
    @click.option(
        "--state", type=click.Path(path_type=Path), help="Keep each result in this file, and go on from what it has."
    )
    def main(runs: int, only: str | None, without_pacemaker: bool, minutes: float, state: Path | None) -> None:
        """Play all events with each product, and compare. Fails unless clients wait for less time with orchestrate at
        each event."""
        only = ORCHESTRATE if without_pacemaker else only
        with bench_folder() as name:
            folder, lab = Path(name), Lab(Path(name) / "lab")
            rounds = Rounds(
                events,
                (only,) if only else PRODUCTS,
                runs,
                state or folder / "pauses.jsonl",
                time.monotonic() + minutes * 60,
            )
            try:
                if any(map(rounds.left, PRODUCTS)):
                    measure(lab, folder, rounds)
            finally:
                lab.down()
        click.echo(rounds.table())
        slower = [event for event in events if (rounds.ratio(event) or 0) >= 1]
        if slower:
            raise SystemExit(f"not faster than Pacemaker: {', '.join(slower)}")

    return main
