"""How long people wait for the everyday commands, in a small and in a large office.

    python -m tests.bench.commands [--layout one-serves] [--program CHECKOUT] [--only status] [--size small]

The pair is as `init` makes it, with a backup and with `sync_names = false`. Each user is connected and has a file open.
Each command is typed when the nodes are at rest. The small office grows into the large one. A split brain ends the
pair's service, so only the last size has that row.
"""

from __future__ import annotations

import resource
import shlex
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from itertools import count
from pathlib import Path

import click
from attrs import Factory, define, evolve, frozen

from fixtures.lab import LabSpec
from fixtures.lab.containers import containers
from fixtures.torture.versioned_server import BACKUP, START_REPOSITORY
from orchestrator.subjects.audit.events import FileAction, FileEvent, format_log_line
from orchestrator.subjects.audit.log import LOG_DIR
from states.subjects.ransomware.incident import Client
from tests.bench import commands_on_node
from tests.bench.commands_on_node import path_of
from tests.bench.folder import bench_folder
from tests.bench.progress import Progress, table
from tests.lab import working_day_support as day
from tests.lab.cluster import N1, N2, Cluster, booted, without_later_keys
from tests.lab.office import until
from tests.lab.task_pages import type_here
from tests.lab.versions_support import serving

SPEC = LabSpec(flavour="full", memory=1500, disk=1200, disk_kind="ssd")
SIZE_SECONDS = 480
TOP = "/srv/files/files"
DAYS, EVENTS_PER_FILE = 3, 10
"""Each size adds so many days, each with a version and a backup."""
MOST_RUNS, ENOUGH_SECONDS = 3, 4.0
READ_PROCESSOR_TWICE, LEAST_IDLE_SHARE = "head -n 1 /proc/stat; sleep 3; head -n 1 /proc/stat", 0.8
NODE_PROGRAM = Path(commands_on_node.__file__).read_text()


@frozen
class Size:
    """`people`: so many users, and as many shares. `allowance`: the factor of the goals."""

    files: int
    people: int
    allowance: float = 1.0

    def __str__(self) -> str:
        return f"{self.files:,} files, {self.people} users and shares"


SIZES = {"small": Size(2_000, 5), "large": Size(20_000, 50, 1.5)}


@frozen
class Cost:
    """`processor_seconds`: of the command on this machine. `processes`: those that both nodes have started meanwhile."""

    seconds: float
    processor_seconds: float
    processes: float


@define
class Office:
    """A pair that serves, with all that it has got so far."""

    pair: Cluster
    size: Size = Size(0, 1)
    numbers: Iterator[int] = Factory(count)

    def type(self, line: str) -> str:
        return day.type_and_succeed(self.pair, line)

    def on_node(self, node: str, *words: object) -> str:
        command = shlex.join(("python3", "-", *map(str, words)))
        return self.pair.lab.run(node, command, stdin=NODE_PROGRAM, check=True, timeout=900).stdout

    def add_to_config(self, text: str) -> None:
        self.pair.at.write_text(self.pair.at.read_text() + text)

    def add_share(self) -> None:
        name = f"team{next(self.numbers)}"
        self.add_to_config(f'\n[share.{name}]\npath = "{name}"\nwrite = ["@staff"]\nread = ["{day.USER}"]\n')

    def grow_to(self, size: Size) -> None:
        users = (f"user{number},{day.PASSWORD},staff\n" for number in range(self.size.people, size.people))
        (self.pair.folder / "users.csv").write_text("user,password,groups\n" + "".join(users))
        self.type("orchestrate user add --yes --from users.csv")
        for _ in range(self.size.people, size.people):
            self.add_share()
        self.type("orchestrate up")
        self.on_node(node := serving(self.pair), "write", TOP, self.size.files, size.files, 1)
        for number in range(DAYS):
            self.on_node(node, "write", TOP, number, size.files, 199)
            day.take_version(self.pair)
            self.type("orchestrate backups now")
        self._write_audit_log(range(self.size.files, size.files))
        self.size = size

    def _write_audit_log(self, files: range) -> None:
        began = int(time.time()) - 86400
        events = (
            FileEvent(
                began + turn, FileAction.WROTE, Client(f"user{turn}", "10.99.0.40", "desk"), f"files/files/{path}"
            )
            for turn in range(EVENTS_PER_FILE // 2)
            for path in map(path_of, files)
        )
        lines = "".join(map(format_log_line, events))
        for node in (N1, N2):
            self.pair.lab.run(node, f"mkdir -p {LOG_DIR} && cat >{LOG_DIR}/{began}.log", stdin=lines, check=True)

    @contextmanager
    def users_at_work(self, addresses: Sequence[str]) -> Iterator[None]:
        """smbclient keeps its file open until its input ends."""
        with ExitStack() as stack:
            for number in range(self.size.people):
                login = f"-U{f'user{number}' if number else day.USER}%{day.PASSWORD}"
                argv = ["smbclient", f"//{addresses[number % len(addresses)]}/files", login, "-t600"]
                client = subprocess.Popen(
                    [*self.pair.lab.network.enter(), *argv], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, bufsize=0
                )
                stack.enter_context(client).stdin.write(f'open "{path_of(1500 + number)}"\n'.encode())

            def open_files() -> int:
                return self.pair.sh(serving(self.pair), "smbstatus -L").count("Kunde")

            until(lambda: open_files() == self.size.people, "each user has a file open", pause_seconds=1)
            yield

    def delete_folder(self) -> None:
        """It has 500 documents."""
        self.pair.lab.run(serving(self.pair), f"rm -r '{TOP}/Jahr 2001' && sync -f {TOP}", check=True, timeout=300)

    def split(self) -> None:
        """Each node changes one document of 100 on its own."""
        day.split(
            self.pair, lambda node: self.on_node(node, "write", "/mnt/files", int(node == N2), self.size.files, 100)
        )

    def wait_for_verdict(self) -> None:
        until(lambda: "The supervisors saw this" in self.type("orchestrate status"), "the supervisors have a verdict")

    def wait_for_rest(self) -> None:
        """A command can leave work behind, such as a supervisor that starts. That must not count for the next one."""
        until(lambda: all(map(_is_idle, self.pair.both(READ_PROCESSOR_TWICE).values())), "the nodes are at rest")

    def cost_of(self, work: Callable[[], float]) -> Cost:
        """`work` returns its seconds."""
        first, before = self._started_processes(), self._started_processes()
        processor_before = _processor_seconds()
        seconds = work()
        processor_seconds = _processor_seconds() - processor_before
        of_counting = before - first
        return Cost(seconds, processor_seconds, max(0, self._started_processes() - before - of_counting))

    def _started_processes(self) -> int:
        return sum(int(one.split()[1]) for one in self.pair.both("grep ^processes /proc/stat").values())


def _is_idle(readings: str) -> bool:
    """`readings`: the first line of /proc/stat, twice. Its fourth figure is the idle time."""
    first, last = (list(map(int, line.split()[1:])) for line in readings.splitlines())
    return last[3] - first[3] >= LEAST_IDLE_SHARE * (sum(last) - sum(first))


def _processor_seconds() -> float:
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


@frozen
class Row:
    """`line`: what is typed; NUMBER is a new one each time. `shows`: a part of the output, which proves that the work was
    done. `goal`: how many times a bare login it may take; 0 for none."""

    name: str
    line: str
    shows: str
    codes: tuple[int, ...] = (0,)
    prepare: Callable[[Office], None] = lambda _: None
    goal: float = 0.0
    most_runs: int = MOST_RUNS

    def run(self, office: Office) -> float:
        began = time.monotonic()
        said = type_here(office.pair, self.line.replace("NUMBER", str(next(office.numbers))), timeout=1800)
        seconds = time.monotonic() - began
        if said.code not in self.codes or self.shows not in said.out + said.err:
            raise click.ClickException(f"{self.line} ended with {said.code}:\n{said.out}{said.err}")
        return seconds

    def measure(self, office: Office) -> Cost:
        """The median of a few runs, or one run if that takes long."""
        costs: list[Cost] = []
        while len(costs) < self.most_runs and sum(one.seconds for one in costs) < ENOUGH_SECONDS:
            self.prepare(office)
            office.wait_for_rest()
            costs.append(office.cost_of(lambda: self.run(office)))
        middle = statistics.median_low(one.seconds for one in costs)
        return next(one for one in costs if one.seconds == middle)


@frozen
class PageRow(Row):
    """It is opened on the node whose supervisor leads."""

    def run(self, office: Office) -> float:
        listeners = office.pair.both("ss -Hltn sport 9943")
        return float(office.on_node(next(node for node, said in listeners.items() if said), "open_page"))


@frozen
class LoginRow(Row):
    """A new Python logs in to both nodes with asyncssh, and runs `true`."""

    def run(self, office: Office) -> float:
        began = time.monotonic()
        subprocess.run([sys.executable, "-c", self.line], env={"HOME": str(office.pair.folder)}, check=True)
        return time.monotonic() - began


LOG_IN = """import asyncio, asyncssh
async def log_in(host):
    async with asyncssh.connect(host, username="root") as connection:
        await connection.run("true", check=True)
async def main():
    await asyncio.gather(log_in("10.99.0.11"), log_in("10.99.0.12"))
asyncio.run(main())"""
BARE_LOGIN = LoginRow("a bare login", LOG_IN, "")
DOCUMENT = shlex.quote(f"files/{path_of(199)}")
ROWS = (
    Row("--help", "orchestrate --help", "Every day"),
    Row("status --help", "orchestrate status --help", "--plugin"),
    Row("status", "orchestrate status", "The supervisors saw this", prepare=Office.wait_for_verdict, goal=2),
    Row("status --plugin", "orchestrate status --plugin", "served", (0, 1), Office.wait_for_verdict, goal=2),
    PageRow("the page", "", ""),
    Row("check", "orchestrate check", "", (0, 10), goal=12),
    Row("clients", "orchestrate clients", "user4", goal=2),
    Row("audit PATH", f"orchestrate audit {DOCUMENT}", "user4"),
    Row("room", "orchestrate room", "files/Jahr 20"),
    Row("user add", "echo any-word | orchestrate user add --password-stdin newNUMBER", "new", most_runs=1),
    Row("up, nothing to do", "orchestrate up", "Files are served", goal=8),
    Row("up, one new share", "orchestrate up", "is new.", prepare=Office.add_share, goal=20, most_runs=1),
    Row("versions list", "orchestrate versions list", N2),
    Row("versions list PATH", f"orchestrate versions list {DOCUMENT}", "now"),
    Row("versions take", "orchestrate versions take", "", most_runs=1),
    Row(
        "versions restore, 500 files",
        "orchestrate versions restore --yes 'files/Jahr 2001'",
        "Restored",
        prepare=Office.delete_folder,
        most_runs=1,
    ),
    Row("backups find", "orchestrate backups find 'sicht 1234.'", path_of(1234)),
)
SPLIT_BRAIN = Row(
    "recover-splitbrain --plan", "orchestrate recover-splitbrain r0 --plan", "Kunde", (10,), Office.split, most_runs=1
)


def program_of(checkout: Path, folder: Path) -> tuple[str, ...]:
    """The words that start the `orchestrate` of a checkout. It keeps its compiled modules, as an installed one does."""
    settings = f"PYTHONPATH={checkout.resolve()}", f"PYTHONPYCACHEPREFIX={folder / 'compiled'}"
    return "env", "-u", "PYTHONDONTWRITEBYTECODE", *settings, sys.executable, "-P", "-m", "orchestrator"


@contextmanager
def new_office(folder: Path, layout: str, checkout: Path) -> Iterator[Office]:
    with booted(folder / "lab", SPEC) as lab, containers(folder, ["vault"], network=lab.network) as (vault,):
        vault.run(START_REPOSITORY, check=True)
        office = Office(evolve(day.describe_pair(lab, folder, layout), program=program_of(checkout, folder)))
        text = office.pair.at.read_text().replace("[versions]\n", "[versions]\nevery_hours = 0\n")
        text = without_later_keys(text, office.pair.program)
        office.pair.at.write_text(text.replace("[samba]\n", "[samba]\nsync_names = false\n"))
        office.add_to_config(BACKUP.format(repository=f"rest:http://{vault.address}:8000/nas"))
        office.add_to_config("at = []\ntrial_days = 0\n")
        day.start_pair(office.pair)
        yield office


def logins(column: dict[str, Cost], name: str) -> float:
    return column[name].seconds / column[BARE_LOGIN.name].seconds


def cost_table(layout: str, costs: dict[Size, dict[str, Cost]]) -> str:
    def cell(column: dict[str, Cost], name: str) -> str:
        if (cost := column.get(name)) is None:
            return ""
        return f"{cost.seconds:.1f} ({logins(column, name):.1f}, {cost.processor_seconds:.1f}, {cost.processes:.0f})"

    names = dict.fromkeys(name for column in costs.values() for name in column)
    head = [f"{layout}: s (bare logins, processor s here, processes on the nodes)", *map(str, costs)]
    return table(head, *([name, *(cell(column, name) for column in costs.values())] for name in names))


@click.command()
@click.option(
    "--layout",
    type=click.Choice(list(day.ADDRESSES)),
    default=day.BOTH_SERVE,
    show_default=True,
)
@click.option(
    "--program",
    "checkout",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    default=Path(__file__).parents[2],
    help="Another checkout, whose `orchestrate` is installed and typed.",
)
@click.option("--only", "words", multiple=True, metavar="TEXT", help="Only the rows with this text in their names.")
@click.option("--size", "sizes", type=click.Choice(list(SIZES)), multiple=True, default=list(SIZES))
def main(layout: str, checkout: Path, words: tuple[str, ...], sizes: tuple[str, ...]) -> None:
    """Print how long each command takes. The exit code is 1 if one has missed its goal."""
    rows = [row for row in (*ROWS, SPLIT_BRAIN) if not words or any(word in row.name for word in words)]
    if not rows:
        raise click.UsageError(f"no row has such a name: {', '.join(row.name for row in (*ROWS, SPLIT_BRAIN))}")
    costs: dict[Size, dict[str, Cost]] = {size: {} for name, size in SIZES.items() if name in sizes}
    with (
        Progress(layout, SIZE_SECONDS * len(costs)) as progress,
        bench_folder() as folder,
        new_office(Path(folder), layout, checkout) as office,
    ):
        for size, column in costs.items():
            progress.now(f"making {size}")
            office.grow_to(size)
            with office.users_at_work(day.ADDRESSES[layout]):
                for row in (BARE_LOGIN, *(row for row in rows if row is not SPLIT_BRAIN)):
                    progress.now(f"{size}: {row.name}")
                    column[row.name] = row.measure(office)
                    click.echo(f"{size}: {row.name}: {column[row.name].seconds:.1f} s", err=True)
        if SPLIT_BRAIN in rows:
            progress.now(SPLIT_BRAIN.name)
            costs[office.size][SPLIT_BRAIN.name] = SPLIT_BRAIN.measure(office)
    click.echo(cost_table(layout, costs))
    missed = [
        f"{size}: {row.name} takes more than {row.goal * size.allowance:g} bare logins"
        for size, column in costs.items()
        for row in rows
        if row.goal and logins(column, row.name) > row.goal * size.allowance
    ]
    if missed:
        raise click.ClickException("; ".join(missed))


if __name__ == "__main__":
    main()
