"""An office's working day on a pair as `init` makes it, beside one Samba on the same kind of disk.

    python -m tests.bench.working_day [--layout both-serve] [--disk-kind ssd]

The one Samba runs on the first node, on a second disk. Each column of the pair begins with a new version.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from itertools import pairwise
from pathlib import Path

import click
from attrs import evolve, frozen

from fixtures.lab import LabSpec
from fixtures.lab.layout import CLIENT, DISK_KINDS
from tests.bench import debian_packages
from tests.bench.folder import bench_folder
from tests.bench.progress import Progress, table
from tests.lab import working_day_support as day
from tests.lab.cluster import N1, Cluster, booted
from tests.lab.tutorial_support import held_addresses
from tests.lab.working_day_support import BOTH_SERVE, ONE_SERVES, Cost, Server

SPEC = LabSpec(flavour="full", memory=2000, disk=3300, disks=2, client=True)
LAYOUT_SECONDS = 850
LARGE_MIB, SMALL_FILES, SAVES, LISTED_FILES = 96, 40, 10, 12_000
USERS, USERS_SECONDS = 20, 25
DEFAULTS, FLUSHING, PAIR = "one Samba", "with sync always", "the pair"
FORGET_FILE = "dd if={} iflag=nocache count=0"
MAKE_TREE = f"""
import os, sys
for number in range({LISTED_FILES}):
    os.makedirs(folder := f"{{sys.argv[1]}}/tree/{{number // 500}}", exist_ok=True)
    os.mknod(f"{{folder}}/{{number}}", 0o644)
os.sync()
"""


@frozen
class Result:
    """`amount`: of the load's unit. `by_second`: the amount after each second, for a load that changes as it goes on."""

    amount: float
    cost: Cost
    by_second: tuple[int, ...] = ()

    @property
    def rate(self) -> float:
        return self.amount / self.cost.seconds

    def seconds_until(self, amount: float) -> float:
        for second, (before, after) in enumerate(pairwise((0, *self.by_second))):
            if after >= amount:
                return second + (amount - before) / (after - before)
        return amount / self.rate

    def ratio_to(self, other: Result) -> float:
        """For the part of the load that both have done."""
        amount = min(self.amount, other.amount)
        return other.seconds_until(amount) / self.seconds_until(amount)


@frozen
class Desk:
    """The loads, in a folder of their own on one server."""

    pair: Cluster
    server: Server
    folder: str

    @property
    def node(self) -> str:
        """The one that smbclient reaches."""
        return next(
            (one for one in self.server.nodes if self.server.addresses[0] in held_addresses(self.pair, one)), N1
        )

    def type(self, *commands: str) -> Cost:
        lines = [f"cd {self.folder}", *commands]
        return day.cost_of(self.pair, self.server, lambda: day.smbclient(self.pair, self.server, lines))

    def write_large_file(self) -> Result:
        return Result(LARGE_MIB, self.type(f"put {day.local_file(self.pair, LARGE_MIB << 10)} large"))

    def read_large_file(self) -> Result:
        """From the disk. It takes only a second, so the middle one of three runs counts."""
        costs = []
        for _ in range(3):
            path = f"{self.server.folder}/{self.folder}/large"
            self.pair.lab.run(self.node, f"sync {path} && {FORGET_FILE.format(path)}", check=True)
            costs.append(self.type("get large /dev/null"))
        return Result(LARGE_MIB, sorted(costs, key=lambda one: one.seconds)[1])

    def write_small_files(self) -> Result:
        name = day.local_file(self.pair, 4)
        return Result(SMALL_FILES, self.type(*(f"put {name} {number}" for number in range(SMALL_FILES))))

    def save_documents(self) -> Result:
        """As Word does."""
        name = day.local_file(self.pair, 100)
        self.type(f"put {name} letter")
        save = (f"put {name} new.tmp", "rename letter old.tmp", "rename new.tmp letter", "del old.tmp")
        return Result(SAVES, self.type(*save * SAVES))

    def work_together(self) -> Result:
        """dbench plays NetBench's recording. Each user has a connection of the kernel's cifs, at the addresses in turn."""
        server, said = self.server, []
        self.type(*(f"mkdir user{user}" for user in range(USERS)))
        options = f"user={day.USER},password={day.PASSWORD},port={server.port},nosharesock"
        for_users = (
            f"mount --mkdir -t cifs -o {options} //{server.addresses[user % len(server.addresses)]}/{server.share}"
            f"/{self.folder}/user{user} /mnt/clients/client{user}"
            for user in range(USERS)
        )
        self._on_client(" && ".join(for_users))
        command = f"dbench --directory /mnt --timelimit {USERS_SECONDS} --skip-cleanup {USERS}"
        cost = day.cost_of(self.pair, server, lambda: said.append(self._on_client(command)))
        self._on_client("umount /mnt/clients/*")
        each = re.findall(r"(\d+) +[\d.]+ MB/sec +(?:warmup|execute)", said[0])
        done = tuple(USERS * int(requests) for requests in each)
        return Result(done[-1], evolve(cost, seconds=len(done)), done)

    def _on_client(self, command: str) -> str:
        return self.pair.lab.run(CLIENT, command, check=True, timeout=900).stdout

    def list_twice(self) -> tuple[Cost, Cost]:
        top = f"{self.server.folder}/{self.folder}"
        self.pair.lab.run(self.node, f"python3 - {top}", stdin=MAKE_TREE, check=True, timeout=900)
        if len(self.server.addresses) == 1:  # ext4's journal keeps its blocks in memory until a freeze
            freeze = f'mount=$(stat -c %m {top}) && fsfreeze -f "$mount" && fsfreeze -u "$mount"'
            self.pair.lab.run(self.node, freeze, check=True, timeout=300)
        self.pair.lab.run(self.node, "flock -s /srv/files sysctl vm.drop_caches=3", check=True)
        return self.type("recurse", "ls tree"), self.type("recurse", "ls tree")


@frozen
class Load:
    """`goals`: the least ratio to one Samba with `sync always`, by layout."""

    name: str
    unit: str
    run: Callable[[Desk], Result]
    goals: dict[str, float]


LOADS = (
    Load("writing a large file", "MiB", Desk.write_large_file, {BOTH_SERVE: 0.5, ONE_SERVES: 0.8}),
    Load("reading a large file", "MiB", Desk.read_large_file, {BOTH_SERVE: 0.9, ONE_SERVES: 0.9}),
    Load("small files", "files", Desk.write_small_files, {BOTH_SERVE: 0.15, ONE_SERVES: 0.25}),
    Load("saving a document", "saves", Desk.save_documents, {}),
    Load(f"{USERS} users at once", "requests", Desk.work_together, {BOTH_SERVE: 0.4, ONE_SERVES: 0.6}),
)


def measure(pair: Cluster, layout: str, progress: Progress) -> Iterator[str]:
    """Yields the tables. The listings come last, because the tree is made quickly only without a flush for each name."""
    ours = Server(day.ADDRESSES[layout])
    servers = {DEFAULTS: day.PLAIN_DEFAULTS, FLUSHING: day.PLAIN_FLUSHING, PAIR: ours, day.NAMES_LATER: ours}
    desks = {name: Desk(pair, server, f"day{number}") for number, (name, server) in enumerate(servers.items())}
    results: dict[str, dict[str, Result]] = {load.name: {} for load in LOADS}
    for name, desk in desks.items():
        if name == day.NAMES_LATER:
            day.choose_names_later(pair)
        if desk.server is ours:
            day.take_version(pair)
        day.smbclient(pair, desk.server, [f"mkdir {desk.folder}"])
        for load in LOADS:
            progress.now(f"{name}: {load.name}")
            results[load.name][name] = load.run(desk)
        pair.lab.run(desk.node, f"sync -f {desk.server.folder}", check=True, timeout=300)
    yield speed_table(layout, results)
    yield count_table(results)
    progress.now("listings")
    listings = {DEFAULTS: desks[DEFAULTS].list_twice(), PAIR: desks[day.NAMES_LATER].list_twice()}
    yield listing_table(listings)


def speed_table(layout: str, results: dict[str, dict[str, Result]]) -> str:
    rows = [[f"{layout} (ratio)", *results[LOADS[0].name], "goal"]]
    for load in LOADS:
        row = results[load.name]
        cells = (f"{one.rate:.1f} ({one.ratio_to(row[FLUSHING]):.2f})" for one in row.values())
        rows.append([f"{load.name}, {load.unit}/s", *cells, str(load.goals.get(layout, ""))])
    return table(*rows)


def count_table(results: dict[str, dict[str, Result]]) -> str:
    rows = [["flushes / reads of the busier disk", *results[LOADS[0].name]]]
    for load in LOADS:
        row = results[load.name].values()
        cells = (f"{one.cost.flushes / one.amount:.2f} / {one.cost.reads / one.amount:.2f}" for one in row)
        rows.append([f"{load.name}, per {load.unit.removesuffix('s')}", *cells])
    return table(*rows)


def listing_table(listings: dict[str, tuple[Cost, Cost]]) -> str:
    rows = ([name, *(f"{one.seconds:.1f} s, {one.reads} reads" for one in both)] for name, both in listings.items())
    return table([f"listing {LISTED_FILES} files", "first", "second"], *rows)


@click.command()
@click.option("--layout", "layouts", type=click.Choice(list(day.ADDRESSES)), multiple=True, default=list(day.ADDRESSES))
@click.option("--disk-kind", type=click.Choice(list(DISK_KINDS)), default="rotating", show_default=True)
def main(layouts: tuple[str, ...], disk_kind: str) -> None:
    """Print speeds, their ratios to one Samba with `sync always`, and the disks' counts."""
    for layout in layouts:
        with (
            Progress(layout, LAYOUT_SECONDS) as progress,
            bench_folder() as folder,
            booted(Path(folder, "lab"), evolve(SPEC, disk_kind=disk_kind)) as lab,
        ):
            debian_packages.install(lab, {CLIENT: ("dbench",)})
            pair = day.describe_pair(lab, Path(folder), layout)
            day.start_pair(pair)
            lab.run(N1, day.START_PLAIN_SAMBA, check=True, timeout=300)
            for one in measure(pair, layout, progress):
                click.echo(f"\n{one}\n")


if __name__ == "__main__":
    main()
