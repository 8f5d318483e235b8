"""What a quota and the recycle bin cost in a working day.

    python -m tests.bench.quotas [--layout both-serve] [--disk-kind ssd] [--rounds 3]

One pair has two shares, whose days take turns. The plain one has a `recycle` option of its own, and so gets no bin. The
file system counts the files of both, so the plain share also works a day before the pair gets its quota.
"""

from __future__ import annotations

import time
from itertools import count
from pathlib import Path
from statistics import median

import click
from attrs import evolve

from fixtures.lab.layout import CLIENT, DISK_KINDS
from tests.bench.folder import bench_folder
from tests.bench.progress import Progress, table
from tests.bench.working_day import SPEC
from tests.lab import working_day_support as day
from tests.lab.cluster import Cluster, booted
from tests.lab.ransomware_support import office_work

PLAIN, LIMITED = "plain", "limited"
SHARES = f"""
[share.{PLAIN}]
write = ["*"]
options = {{"recycle:touch" = "no"}}

[share.{LIMITED}]
write = ["*"]
"""
QUOTA = 'quota = "1G"\n'
SET_UP_SECONDS, ROUND_SECONDS, GOAL = 400, 100, 0.9


def measure(pair: Cluster, layout: str, rounds: int, progress: Progress) -> str:
    """The pair has `SHARES` at the end of its cluster.toml."""
    numbers = count()

    def work_a_day(share: str) -> float:
        progress.now(f"a day in the {share} share")
        day.take_version(pair)
        began = time.monotonic()
        office_work(pair, CLIENT, "day", f"/{share}/work", str(next(numbers)))
        return time.monotonic() - began

    for share in (PLAIN, LIMITED):
        login, place = f"user={day.USER},password={day.PASSWORD},hard", f"//{day.ADDRESSES[layout][0]}/{share}"
        pair.lab.run(CLIENT, f"mount --mkdir -t cifs -o {login} {place} /{share}", check=True)
        work_a_day(share)  # the first one only makes the files
    before = work_a_day(PLAIN)
    pair.at.write_text(pair.at.read_text() + QUOTA)
    if "orchestrate move files" in day.type_and_succeed(pair, "orchestrate up --apply-config"):
        day.type_and_succeed(pair, "orchestrate move files && orchestrate up")
    seconds = {PLAIN: list[float](), LIMITED: list[float]()}
    for number in range(rounds):
        for share in sorted(seconds, reverse=bool(number % 2)):
            seconds[share].append(work_a_day(share))
    plain, limited = map(median, seconds.values())
    return table(
        [f"{layout}, median of {rounds}", "before any quota", "plain", "quota and bin", f"speed (goal {GOAL})"],
        ["a day, seconds", f"{before:.1f}", f"{plain:.1f}", f"{limited:.1f}", f"{plain / limited:.2f}"],
    )


@click.command()
@click.option("--layout", "layouts", type=click.Choice(list(day.ADDRESSES)), multiple=True, default=list(day.ADDRESSES))
@click.option("--disk-kind", type=click.Choice(list(DISK_KINDS)), default="rotating", show_default=True)
@click.option("--rounds", type=click.IntRange(1), default=3, show_default=True)
def main(layouts: tuple[str, ...], disk_kind: str, rounds: int) -> None:
    """Print how long a working day takes with and without a quota and the bin."""
    for layout in layouts:
        with (
            Progress(layout, SET_UP_SECONDS + rounds * ROUND_SECONDS) as progress,
            bench_folder() as folder,
            booted(Path(folder, "lab"), evolve(SPEC, disk_kind=disk_kind, disk=2000, disks=1)) as lab,
        ):
            pair = day.describe_pair(lab, Path(folder), layout)
            pair.at.write_text(pair.at.read_text() + SHARES)
            day.start_pair(pair)
            said = measure(pair, layout, rounds, progress)
        click.echo(f"{said}\n")


if __name__ == "__main__":
    main()
