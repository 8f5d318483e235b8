"""How much the processors of a pair in which both serve can do, beside other file servers.

    python -m tests.bench.capacity [--containers] [--rival NAME] [--load NAME] [--turns 5]

Eight cheap clients keep the nodes busy. The pair and one rival take turns. A node's capacity is its work for each second
of processor time, which is what it serves if it has one core. A server's capacity is the sum of its nodes'.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from statistics import median

import click

from tests.bench.capacity import in_containers, in_labs
from tests.bench.capacity.clients import LOADS
from tests.bench.capacity.servers import ONE_SERVES, PLAIN, Server, Work
from tests.bench.folder import bench_folder
from tests.bench.paired import in_order
from tests.bench.progress import Progress, table

PAIR = "both serve"
GOALS = {
    (PLAIN, "small reads"): 2 * 0.75,
    (PLAIN, "large reads"): 2 * 0.9,
    (ONE_SERVES, "small reads"): 1.5,
    (ONE_SERVES, "office"): 1.5,
}
"""For the ratio of the capacities."""
START_SECONDS, LOGIN_SECONDS = 240, 3
Turns = list[list[Work]]
"""The work of each node in each turn."""


def capacity(nodes: Sequence[Work]) -> float:
    return sum(one.pieces / one.processor_seconds for one in nodes)


def rate(nodes: Sequence[Work]) -> float:
    return sum(one.pieces / one.seconds for one in nodes)


def cells(turns: Turns) -> list[str]:
    each = (median(1000 * one.processor_seconds / one.pieces for one in node) for node in zip(*turns, strict=True))
    figures = (f"{median(map(figure, turns)):.0f}" for figure in (capacity, rate))
    return [", ".join(f"{one:.2f}" for one in each), *figures]


def take_turns(servers: dict[str, Server], load: str, turns: int, seconds: float) -> dict[str, Turns]:
    found: dict[str, Turns] = {name: [] for name in servers}
    for turn in range(turns):
        for name in in_order(turn, list(servers)):
            found[name].append(servers[name].measure(load, seconds))
    return found


def row(load: str, rival: str, found: dict[str, Turns]) -> tuple[list[str], bool]:
    """Also whether the goal is missed."""
    ratios = sorted(capacity(ours) / capacity(theirs) for ours, theirs in zip(found[PAIR], found[rival], strict=True))
    ratio, goal = f"{median(ratios):.2f} ({ratios[0]:.2f} to {ratios[-1]:.2f})", GOALS.get((rival, load), 0)
    return [load, *cells(found[PAIR]), *cells(found[rival]), ratio, f"{goal:g}" * bool(goal)], median(ratios) < goal


@click.command()
@click.option("--containers", is_flag=True, help="On this machine's kernel, without DRBD, GFS2 and supervisors.")
@click.option("--rival", "rivals", type=click.Choice(list(in_labs.RIVALS)), multiple=True, default=list(in_labs.RIVALS))
@click.option("--load", "loads", type=click.Choice(list(LOADS)), multiple=True, default=list(LOADS))
@click.option("--turns", type=click.IntRange(1), default=5, show_default=True)
@click.option("--seconds", type=click.FloatRange(1), default=3, show_default=True, help="Of each turn.")
def main(rivals: Sequence[str], loads: Sequence[str], turns: int, seconds: float, *, containers: bool) -> None:
    """Print for each rival the medians of the processor time on each node, of the capacity, and of what was served."""
    place = in_containers if containers else in_labs
    rivals, is_missed = [one for one in rivals if one in place.RIVALS], False
    expected = len(rivals) * (START_SECONDS * (not containers) + len(loads) * turns * 2 * (seconds + LOGIN_SECONDS))
    with Progress("capacity", expected) as progress, bench_folder() as top:
        folders = {name: Path(top, str(number)) for number, name in enumerate((PAIR, *rivals))}
        for folder in folders.values():
            folder.mkdir()
        with place.both_serve(folders[PAIR]) as pair:
            pair.make_files()
            for rival in rivals:
                progress.now(f"setting up {rival}")
                columns = (f"{name}: ms" for name in (PAIR, rival))
                rows = [["", *(one for ms in columns for one in (ms, "capacity/s", "served/s")), "ratio", "goal"]]
                with place.RIVALS[rival](folders[rival]) as other:
                    other.make_files()
                    for load in loads:
                        progress.now(f"{rival}: {load}")
                        texts, missed = row(load, rival, take_turns({PAIR: pair, rival: other}, load, turns, seconds))
                        rows.append(texts)
                        is_missed |= missed
                click.echo(f"{table(*rows)}\n")
    raise SystemExit(is_missed)


if __name__ == "__main__":
    main()
