"""What the audit and the watch for ransomware cost in a working day, and how long a search in a large log takes.

    python -m tests.bench.audit [--layout both-serve] [--disk-kind ssd] [--rounds 3]

One pair has two shares. One of them has a `full_audit` option of its own, and so gets no audit. The loads take turns.
"""

from __future__ import annotations

import time
from pathlib import Path
from statistics import median

import click
from attrs import evolve

from fixtures.lab.layout import CLIENT, DISK_KINDS
from orchestrator.subjects.audit.log import LOG_DIR
from tests.bench import debian_packages
from tests.bench.folder import bench_folder
from tests.bench.progress import Progress, table
from tests.bench.working_day import LOADS, SPEC, Desk
from tests.lab import working_day_support as day
from tests.lab.cluster import N1, Cluster, booted

UNWATCHED = '\n[share.unwatched]\npath = "unwatched"\nwrite = ["*"]\noptions = {"full_audit:syslog" = "no"}\n'
SET_UP_SECONDS, ROUND_SECONDS = 240, 200
MAKE_LOG = f"""
import os, time
os.makedirs("{LOG_DIR}", exist_ok=True)
start = int(time.time()) - 1_000_000
for first in range(0, 1_000_000, 80_000):
    with open(f"{LOG_DIR}/{{start + first}}.log", "w") as file:
        for n in range(first, min(first + 80_000, 1_000_000)):
            action = "deleted" if n % 50 == 0 else "wrote"
            path = f"files/files/Kunden/Müller {{n % 900}}/Angebot {{n}}.docx"
            file.write(f"{{start + n}}.00\\t{{action}}\\tuser{{n % 20}}\\t10.0.0.{{n % 20}}\\tPC-{{n % 20}}\\t{{path}}\\t\\n")
"""
SEARCHES = {
    "one old file": "'files/Kunden/Müller 7/Angebot 7.docx'",
    "a part of a name": "'bot 77777'",
    "a user's deletions": "--user user10 --deleted",
    "a user who is not in it": "--user nobody",
}


def speed_table(pair: Cluster, layout: str, rounds: int, progress: Progress) -> str:
    watched = day.Server(day.ADDRESSES[layout])
    servers = {"without": evolve(watched, share="unwatched", folder="/srv/files/unwatched"), "with": watched}
    rates = {load.name: {name: list[float]() for name in servers} for load in LOADS}
    for number in range(rounds):
        day.take_version(pair)
        desks = {name: Desk(pair, server, f"round{number}") for name, server in servers.items()}
        for desk in desks.values():
            day.smbclient(pair, desk.server, [f"mkdir {desk.folder}"])
        for load in LOADS:
            for name in sorted(desks, reverse=bool(number % 2)):
                progress.now(f"{load.name}, {name} the audit")
                rates[load.name][name].append(load.run(desks[name]).rate)
    rows = [[f"{layout}, median of {rounds}", *(f"{name} the audit" for name in servers), "ratio"]]
    for load in LOADS:
        without, audited = (median(one) for one in rates[load.name].values())
        rows.append([f"{load.name}, {load.unit}/s", f"{without:.1f}", f"{audited:.1f}", f"{audited / without:.2f}"])
    return table(*rows)


def search_table(pair: Cluster) -> str:
    def seconds(words: str) -> str:
        began = time.monotonic()
        day.type_and_succeed(pair, f"orchestrate audit {words}")
        return f"{time.monotonic() - began:.1f}"

    before = {name: seconds(words) for name, words in SEARCHES.items()}
    pair.lab.run(N1, "python3", stdin=MAKE_LOG, check=True, timeout=300)
    rows = ([name, before[name], seconds(words)] for name, words in SEARCHES.items())
    return table(["seconds for the whole command", "small log", "a million lines"], *rows)


@click.command()
@click.option(
    "--layout",
    "layouts",
    type=click.Choice(list(day.ADDRESSES)),
    multiple=True,
    default=list(day.ADDRESSES),
)
@click.option("--disk-kind", type=click.Choice(list(DISK_KINDS)), default="rotating", show_default=True)
@click.option("--rounds", type=click.IntRange(1), default=3, show_default=True)
def main(layouts: tuple[str, ...], disk_kind: str, rounds: int) -> None:
    """Print the speeds with and without the audit, and the times of searches."""
    for layout in layouts:
        with (
            Progress(layout, SET_UP_SECONDS + rounds * ROUND_SECONDS) as progress,
            bench_folder() as folder,
            booted(Path(folder, "lab"), evolve(SPEC, disk_kind=disk_kind, disks=1)) as lab,
        ):
            debian_packages.install(lab, {CLIENT: ("dbench",)})
            pair = day.describe_pair(lab, Path(folder), layout)
            pair.at.write_text(pair.at.read_text() + UNWATCHED)
            day.start_pair(pair)
            click.echo(f"\n{search_table(pair)}\n")
            click.echo(f"\n{speed_table(pair, layout, rounds, progress)}\n")


if __name__ == "__main__":
    main()
