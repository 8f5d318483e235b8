"""What an SSD cache gains on rotating disks, beside one Samba with `sync always` with and without such a cache.

    python -m tests.bench.cache [--layout both-serve]

The pair first gets a cache that flushes at once, and then a cheap SSD in its place. The last row compares what
`orchestrate speed --cache` has predicted with what `orchestrate speed` measures afterwards.
"""

from __future__ import annotations

import json
import time
from pathlib import Path

import click
from attrs import evolve

from tests.bench.folder import bench_folder
from tests.bench.progress import Progress, table
from tests.bench.working_day import FLUSHING, PAIR, SPEC, Desk, Load, Result
from tests.lab import working_day_support as day
from tests.lab.cluster import Cluster, booted
from tests.lab.growing_office_support import write_key
from tests.lab.task_pages import type_well
from tests.lab.working_day_support import BOTH_SERVE, ONE_SERVES, PLAIN_DISK, Server

LAYOUT_SECONDS = 720
CACHES = {"with a cache": "/dev/ubdd", "with a cheap SSD": "/dev/ubde"}
SMALL_FILES, SAVES = 200, 40
"""More than on a working day, because the login would otherwise take much of the time."""
MOST_ROUNDS, ROUNDS_SECONDS = 3, 45
"""The median counts, because a fast round takes only seconds, and one look of a supervisor can spoil it."""
CACHED_SAMBA = "and a cache"
LOADS = (
    Load("small files", "files", Desk.write_small_files, {BOTH_SERVE: 1.2, ONE_SERVES: 2.5}),
    Load("saving a document", "saves", Desk.save_documents, {BOTH_SERVE: 0.7, ONE_SERVES: 1.0}),
    Load("writing a large file", "MiB", Desk.write_large_file, {}),
)
BORROW_CACHE = f"""
set -e
exportfs -u 10.99.0.0/24:/srv/plain && umount /srv/plain
dmsetup create plain --table "0 $(blockdev --getsz {PLAIN_DISK}) writecache s {PLAIN_DISK} /dev/ubdd 4096 0"
mount /dev/mapper/plain /srv/plain
"""
RETURN_CACHE = "umount /srv/plain && dmsetup remove --retry plain && dd if=/dev/zero of=/dev/ubdd bs=1M count=4"


def measure_speed(pair: Cluster, *options: str) -> dict:
    return json.loads(type_well(pair, " ".join(("orchestrate speed --json", *options))).out)["mounts"][0]


def measure(pair: Cluster, layout: str, progress: Progress) -> str:
    ours, results = Server(day.ADDRESSES[layout]), dict[str, list[Result]]()

    def work(name: str, server: Server) -> None:
        progress.now(name)
        began, rounds = time.monotonic(), list[list[Result]]()
        while len(rounds) < MOST_ROUNDS and time.monotonic() - began < ROUNDS_SECONDS:
            desk = Desk(pair, server, f"day{len(results)}-{len(rounds)}", SMALL_FILES, SAVES)
            day.smbclient(pair, server, [f"mkdir {desk.folder}"])
            rounds.append([load.run(desk) for load in LOADS])
        results[name] = [sorted(same, key=lambda one: one.rate)[len(same) // 2] for same in zip(*rounds, strict=True)]

    node = Desk(pair, ours, "").node
    plain = day.start_plain_server(pair, node)[1]
    work(FLUSHING, plain)
    pair.lab.run(node, BORROW_CACHE, check=True, timeout=300)
    work(CACHED_SAMBA, plain)
    pair.lab.run(node, RETURN_CACHE, check=True, timeout=300)
    work(PAIR, ours)
    predicted = [measure_speed(pair, "--cache", disk)["cache"]["small_write_ms"] for disk in CACHES.values()]
    measured = []
    for name, disk in CACHES.items():
        for value in (None, f'"{disk}"') if measured else (f'"{disk}"',):
            write_key(pair, "cache", value)
            day.type_and_succeed(pair, "orchestrate up")
        day.take_version(pair)
        work(name, ours)
        small = measure_speed(pair)["small"]
        measured.append(1000 * small["seconds"] / small["writes"])
    rows = [[f"{layout} (ratio)", *results, "goal with a cache"]]
    for at, load in enumerate(LOADS):
        cells = (f"{one[at].rate:.1f} ({one[at].ratio_to(results[FLUSHING][at]):.2f})" for one in results.values())
        rows.append([f"{load.name}, {load.unit}/s", *cells, str(load.goals.get(layout, ""))])
    times = (f"{one:.1f} / {other:.1f}" for one, other in zip(predicted, measured, strict=True))
    return table(*rows, ["a small write, ms: predicted / measured", "", "", "", *times, ""])


@click.command()
@click.option("--layout", "layouts", type=click.Choice(list(day.ADDRESSES)), multiple=True, default=list(day.ADDRESSES))
def main(layouts: tuple[str, ...]) -> None:
    """Print speeds, and their ratios to one Samba with `sync always` on a rotating disk."""
    spec = evolve(SPEC, disk=3000, disks=4, disk_kind="rotating,rotating,instant,ssd", client=False)
    for layout in layouts:
        with (
            Progress(layout, LAYOUT_SECONDS) as progress,
            bench_folder() as folder,
            booted(Path(folder, "lab"), spec) as lab,
        ):
            pair = day.describe_pair(lab, Path(folder), layout)
            day.start_pair(pair)
            said = measure(pair, layout, progress)
        click.echo(f"{said}\n")


if __name__ == "__main__":
    main()
