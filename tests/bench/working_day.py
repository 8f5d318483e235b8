"""An office's working day on a pair as `init` makes it, beside one Samba on the same kind of disk.

    python -m tests.bench.working_day [--layout both-serve] [--disk-kind ssd] [--no-pacemaker]

The one Samba runs on a node, on a second disk. Each column of the pair begins with a new version. Afterwards, a lab of
its own has a pair that is made by hand under Pacemaker: with `sync` or `dirsync`, and without versions.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from itertools import pairwise
from pathlib import Path

import click
from attrs import evolve, frozen

from fixtures.clients import crowd
from fixtures.lab import LabSpec
from fixtures.lab.layout import CLIENT, DISK_KINDS
from tests.bench import debian_packages
from tests.bench.folder import bench_folder
from tests.bench.progress import Progress, table
from tests.bench.rounds import PACEMAKER
from tests.bench.shares_pairs import HandMadeGfs2, HandMadePair
from tests.lab import working_day_support as day
from tests.lab.cluster import N1, Cluster, booted
from tests.lab.office import until
from tests.lab.tutorial_support import held_addresses
from tests.lab.working_day_support import BOTH_SERVE, ONE_SERVES, Cost, Server

SPEC = LabSpec(flavour="full", memory=2000, disk=4800, disks=2, client=True)
LAYOUT_SECONDS, GOAL_TO_PACEMAKER = 1400, 2.0
LARGE_MIB, SMALL_FILES, SAVES, LISTED_FILES = 96, 40, 10, 12_000
USERS, USERS_SECONDS = 20, 25
DEFAULTS, FLUSHING, ENCRYPTED, PAIR = "one Samba", "with sync always", "and encrypted", "the pair"
BY_HAND = {BOTH_SERVE: HandMadeGfs2, ONE_SERVES: HandMadePair}
WITHOUT_PORT_BLOCK = "cd /usr/lib/ocf/resource.d/heartbeat && cp Dummy portblock"
"""That agent matters only at a move, and it does not start on Debian unstable's User-Mode Linux."""
FORGET_FILE = "dd if={} iflag=nocache count=0"
EXPORT = '[export.export]\npath = "export"\nwrite = ["10.99.0.0/24"]\n'
WRITE_FILES = """
import os, pathlib, sys, time
folder, contents = pathlib.Path(sys.argv[1]), os.urandom(int(sys.argv[2]) << 10)
folder.mkdir(), (folder / "ends-the-grace-period").touch()
began = time.monotonic()
for number in range(int(sys.argv[3])):
    (folder / str(number)).write_bytes(contents)
print(time.monotonic() - began)
"""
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
    small_files: int = SMALL_FILES
    saves: int = SAVES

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
        return Result(self.small_files, self.type(*(f"put {name} {number}" for number in range(self.small_files))))

    def copy_large_file(self) -> Result:
        return Result(LARGE_MIB, self._copy_as_explorer(LARGE_MIB << 10, ["copied"]))

    def copy_small_files(self) -> Result:
        return Result(SMALL_FILES, self._copy_as_explorer(4, [f"copied{number}" for number in range(SMALL_FILES)]))

    def _copy_as_explorer(self, kib: int, names: list[str]) -> Cost:
        source, targets, took = day.local_file(self.pair, kib), [f"{self.folder}/{name}" for name in names], []
        cost = day.cost_of(
            self.pair, self.server, lambda: took.append(day.copy_as_explorer(self.pair, self.server, source, targets))
        )
        return evolve(cost, seconds=took[0])

    def write_large_file_by_nfs(self) -> Result:
        return Result(LARGE_MIB, self._by_nfs(LARGE_MIB << 10, 1))

    def write_small_files_by_nfs(self) -> Result:
        return Result(SMALL_FILES, self._by_nfs(4, SMALL_FILES))

    def _by_nfs(self, kib: int, count: int) -> Cost:
        """The kernel's NFS 4.2, which flushes a file at its close."""
        took, program = [], f"python3 -c '{WRITE_FILES}' /mnt/{self.folder}-{kib} {kib} {count}"
        self._on_client(f"mount -t nfs -o vers=4.2 {self.server.addresses[0]}:{self.server.export} /mnt")
        cost = day.cost_of(self.pair, self.server, lambda: took.append(float(self._on_client(program))))
        self._on_client("umount /mnt")
        return evolve(cost, seconds=took[0])

    def save_documents(self) -> Result:
        """As Word does, and with its names, which the recycle bin does not keep."""
        name, new, old = day.local_file(self.pair, 100), "~WRD0000.tmp", "~WRL0001.tmp"
        self.type(f"put {name} letter")
        save = (f"put {name} {new}", f"rename letter {old}", f"rename {new} letter", f"del {old}")
        return Result(self.saves, self.type(*save * self.saves))

    def work_together(self) -> Result:
        """dbench plays NetBench's recording. Each user has a connection of the kernel's cifs, at the addresses in turn."""
        server, said = self.server, []
        self.type(*(f"mkdir user{user}" for user in range(USERS)))
        options = f"user={server.user},password={server.password},port={server.port},nosharesock"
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


LARGE_GOALS, SMALL_GOALS = {BOTH_SERVE: 0.4, ONE_SERVES: 0.6}, {BOTH_SERVE: 0.2, ONE_SERVES: 0.35}
LOADS = (
    Load("writing a large file", "MiB", Desk.write_large_file, LARGE_GOALS),
    Load("reading a large file", "MiB", Desk.read_large_file, {}),
    Load("small files", "files", Desk.write_small_files, SMALL_GOALS),
    Load("saving a document", "saves", Desk.save_documents, {BOTH_SERVE: 0.12, ONE_SERVES: 0.2}),
    Load(f"{USERS} users at once", "requests", Desk.work_together, {BOTH_SERVE: 0.2, ONE_SERVES: 0.4}),
)
OTHER_CLIENTS = (
    Load("Explorer, a large file", "MiB", Desk.copy_large_file, LARGE_GOALS),
    Load("Explorer, small files", "files", Desk.copy_small_files, SMALL_GOALS),
    Load("NFS, a large file", "MiB", Desk.write_large_file_by_nfs, {}),
    Load("NFS, small files", "files", Desk.write_small_files_by_nfs, {}),
)
ALL_LOADS = (*LOADS, *OTHER_CLIENTS)
Results = dict[str, dict[str, Result]]
"""By load, and then by server."""


def work_a_day(desk: Desk, name: str, results: Results, progress: Progress) -> None:
    day.smbclient(desk.pair, desk.server, [f"mkdir {desk.folder}"])
    for load in ALL_LOADS:
        progress.now(f"{name}: {load.name}")
        results[load.name][name] = load.run(desk)
    desk.pair.lab.run(desk.node, f"sync -f {desk.server.folder}", check=True, timeout=300)


def measure(pair: Cluster, layout: str, results: Results, progress: Progress) -> str:
    """Returns the table of the listings."""
    ours = Server(day.ADDRESSES[layout])
    defaults, flushing = day.start_plain_server(pair, Desk(pair, ours, "").node)
    encrypted = evolve(flushing, share="encrypted")
    servers = {DEFAULTS: defaults, FLUSHING: flushing, ENCRYPTED: encrypted, PAIR: ours, day.NAMES_LATER: ours}
    desks = {name: Desk(pair, server, f"day{number}") for number, (name, server) in enumerate(servers.items())}
    for name, desk in desks.items():
        if name == day.NAMES_LATER:
            day.choose_names_later(pair)
        if desk.server is ours:
            day.take_version(pair)
        work_a_day(desk, name, results, progress)
    progress.now("listings")
    return listing_table({DEFAULTS: desks[DEFAULTS].list_twice(), PAIR: desks[day.NAMES_LATER].list_twice()})


def measure_pacemaker(pair: HandMadePair, results: Results, progress: Progress) -> None:
    progress.now(f"setting up {PACEMAKER}")
    pair.both(WITHOUT_PORT_BLOCK)
    pair.make()
    until(lambda: pair.whole() and pair.ready(), "Pacemaker serves")
    server = Server(day.ADDRESSES[ONE_SERVES], crowd.SHARE, f"/srv/files/{crowd.SHARE}")
    work_a_day(
        Desk(pair, evolve(server, user=crowd.USER, password=crowd.PASSWORD), "day"), PACEMAKER, results, progress
    )


def speed_table(layout: str, results: Results) -> str:
    rows = [[f"{layout} (ratio)", *results[LOADS[0].name], "goal", f"to {PACEMAKER} (goal {GOAL_TO_PACEMAKER:g})"]]
    for load in ALL_LOADS:
        row = results[load.name]
        cells = (f"{one.rate:.1f} ({one.ratio_to(row[FLUSHING]):.2f})" for one in row.values())
        to_pacemaker = f"{row[PAIR].ratio_to(row[PACEMAKER]):.2f}" if PACEMAKER in row else ""
        rows.append([f"{load.name}, {load.unit}/s", *cells, str(load.goals.get(layout, "")), to_pacemaker])
    return table(*rows)


def count_table(results: Results) -> str:
    """A disk that writes through gets no flushes, but each of its writes takes as long as one."""
    rows = [["writes / flushes / reads of the busier disk", *results[LOADS[0].name]]]
    for load in ALL_LOADS:
        counts = (
            (one.amount, one.cost.writes, one.cost.flushes, one.cost.reads) for one in results[load.name].values()
        )
        cells = (" / ".join(f"{count / amount:.2f}" for count in each) for amount, *each in counts)
        rows.append([f"{load.name}, per {load.unit.removesuffix('s')}", *cells])
    return table(*rows)


def listing_table(listings: dict[str, tuple[Cost, Cost]]) -> str:
    rows = ([name, *(f"{one.seconds:.1f} s, {one.reads} reads" for one in both)] for name, both in listings.items())
    return table([f"listing {LISTED_FILES} files", "first", "second"], *rows)


@click.command()
@click.option("--layout", "layouts", type=click.Choice(list(day.ADDRESSES)), multiple=True, default=list(day.ADDRESSES))
@click.option("--disk-kind", type=click.Choice(list(DISK_KINDS)), default="rotating", show_default=True)
@click.option("--pacemaker/--no-pacemaker", default=True, help="Also measure a pair that is made by hand.")
def main(layouts: tuple[str, ...], disk_kind: str, pacemaker: bool) -> None:
    """Print speeds, their ratios to one Samba with `sync always` and to Pacemaker's pair, and the disks' counts."""
    spec = evolve(SPEC, disk_kind=disk_kind)
    for layout in layouts:
        results: Results = {load.name: {} for load in ALL_LOADS}
        with Progress(layout, LAYOUT_SECONDS) as progress:
            with bench_folder() as folder, booted(Path(folder, "lab"), spec) as lab:
                debian_packages.install(lab, {CLIENT: ("dbench",)})
                pair = day.describe_pair(lab, Path(folder), layout)
                pair.at.write_text(f"{pair.at.read_text()}\n{EXPORT}")
                day.start_pair(pair)
                listings = measure(pair, layout, results, progress)
            if pacemaker:
                with bench_folder() as folder, booted(Path(folder, "lab"), evolve(spec, disks=1)) as lab:
                    debian_packages.install(lab, {CLIENT: ("dbench",)})
                    measure_pacemaker(BY_HAND[layout](lab, Path(folder)), results, progress)
        click.echo("\n\n".join((speed_table(layout, results), count_table(results), listings)) + "\n")


if __name__ == "__main__":
    main()
