"""What the supervisors on the nodes cost a healthy file server, with every process that they start.

    python -m tests.bench.watching [--layout gfs2] [--minutes 10] [--beside COMMIT | --as-init]

The figures are those of each node's whole kernel, from /proc/stat. With `--beside`, a second pair runs that commit at
the same time, so that both meet the same noise of this machine.
"""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path

import click
from attrs import evolve, frozen

from fixtures.lab import Lab, LabSpec
from fixtures.lab.system import wait_until
from fixtures.torture.versioned_server import VERSIONS
from tests.bench.folder import bench_folder
from tests.bench.progress import Progress, table
from tests.bench.shares_pairs import DescribedGfs2, DescribedPair
from tests.lab.cluster import N1, N2, booted

SPEC = LabSpec(memory=700, disk=256, flavour="full")
AS_INIT_WRITES = f"announce = true\n{VERSIONS}"
PAIRS = {"service": DescribedPair, "gfs2": DescribedGfs2}
GOAL_PROCESSES_PER_MINUTE, GOAL_PROCESSOR_RATIO = 120, 0.2
START_SECONDS, SETTLE_SECONDS = 180, 60
THIS = "this checkout"
COUNT = 'cat /proc/stat; sleep "$1"; cat /proc/stat'
"""One login for both readings, so that it is not counted."""


@frozen
class Cost:
    """`busy`: the share of the time in which the node's processors were not idle."""

    processes_per_minute: float
    busy: float


def cost_between(first: str, last: str, seconds: float) -> Cost:
    """From two readings of /proc/stat (proc_stat(5)). Its `processes` also counts threads, and those of the kernel."""

    def change(name: str) -> list[int]:
        before, after = (
            next(line.split()[1:] for line in text.splitlines() if line.split()[0] == name) for text in (first, last)
        )
        return [int(new) - int(old) for old, new in zip(before, after, strict=True)]

    ticks = change("cpu")[:8]
    idle, waiting_for_disk = ticks[3:5]
    return Cost(change("processes")[0] * 60 / seconds, 1 - (idle + waiting_for_disk) / sum(ticks))


def count_on_node(lab: Lab, node: str, seconds: int) -> Cost:
    text = lab.run(node, f"set -- {seconds}; {COUNT}", timeout=seconds + 120, check=True).stdout
    _, first, last = text.split("cpu ")
    return cost_between(f"cpu {first}", f"cpu {last}", seconds)


def python_of_release(source: Path, venv: Path) -> str:
    """Debian's Python with the libraries of an earlier release, which could not set up nodes from Python 3.15."""
    subprocess.run(["/usr/bin/python3", "-m", "venv", "--without-pip", venv], check=True)
    subprocess.run([sys.executable, "-m", "pip", "--python", venv, "install", "-q", source], check=True)
    return str(venv / "bin/python")


def program_of_commit(commit: str, folder: Path) -> tuple[str, ...]:
    """The words that start the `orchestrate` of that commit."""
    folder.mkdir()
    packed = subprocess.run(["git", "archive", commit], cwd=Path(__file__).parents[2], capture_output=True, check=True)
    subprocess.run(["tar", "-x", "-C", folder], input=packed.stdout, check=True)
    return "env", f"PYTHONPATH={folder}", python_of_release(folder, folder / ".venv"), "-P", "-m", "orchestrator"


@contextmanager
def healthy_pair(layout: str, version: str, folder: Path, *, as_init: bool = False) -> Iterator[DescribedPair]:
    """A file server with two shares, an export and a user. It has to be healthy at the end, too."""
    folder.mkdir()
    with booted(folder / "lab", evolve(SPEC, disk=1024) if as_init else SPEC) as lab:
        pair = PAIRS[layout](lab, folder)
        if version != THIS:
            pair.program = program_of_commit(version, folder / "source")
        pair.make(*(("/dev/pair/r0", AS_INIT_WRITES) if as_init else ()))
        assert wait_until(lambda: pair.whole() and pair.ready(), 600, 3), pair.run("status").out
        yield pair
        assert pair.ready(), pair.run("status").out


def places(layout: str, pair: DescribedPair) -> dict[str, str]:
    """The nodes, by what they do."""
    if layout == "gfs2":
        return {"first node": N1, "second node": N2}
    serving = pair.serving()
    return {"serving node": serving, "standby": N2 if serving == N1 else N1}


def measure(
    layout: str, versions: list[str], seconds: int, progress: Progress, *, as_init: bool
) -> dict[tuple[str, str], Cost]:
    """The cost of each version at each place."""
    with bench_folder() as name, ExitStack() as labs, ThreadPoolExecutor(4) as pool:
        made = (
            healthy_pair(layout, one, Path(name) / str(number), as_init=as_init) for number, one in enumerate(versions)
        )
        pairs = dict(zip(versions, pool.map(labs.enter_context, made), strict=True))
        nodes = {(one, place): node for one in versions for place, node in places(layout, pairs[one]).items()}
        progress.now("at rest")
        time.sleep(SETTLE_SECONDS)  # the first trials and the logins of the set-up are no part of the rest
        counts = {key: pool.submit(count_on_node, pairs[key[0]].lab, node, seconds) for key, node in nodes.items()}
        return {key: one.result() for key, one in counts.items()}


def report(costs: dict[tuple[str, str], Cost], beside: str | None) -> tuple[str, list[str]]:
    """The table, and the goals that were missed."""
    rows, missed = [], []
    for place, ours in ((place, cost) for (version, place), cost in costs.items() if version == THIS):
        both = (ours, costs[beside, place]) if beside else (ours,)
        for what, form, figures in (
            ("processes a minute", ".0f", [one.processes_per_minute for one in both]),
            ("processor busy", ".1%", [one.busy for one in both]),
        ):
            ratio = (f"{figures[0] / figures[1]:.2f}",) if beside else ()
            rows.append((f"{place}: {what}", *(format(one, form) for one in figures), *ratio))
        if ours.processes_per_minute > GOAL_PROCESSES_PER_MINUTE:
            missed.append(f"{place}: at most {GOAL_PROCESSES_PER_MINUTE} processes a minute")
        if beside and ours.busy > GOAL_PROCESSOR_RATIO * both[1].busy:
            missed.append(f"{place}: at most {GOAL_PROCESSOR_RATIO} of the processor time of {beside}")
    return table(("at rest", THIS, *((beside, "ratio") if beside else ())), *rows), missed


@click.command()
@click.option("--layout", type=click.Choice(list(PAIRS)), default="service", show_default=True)
@click.option("--minutes", type=click.IntRange(1), default=10, show_default=True)
@click.option("--beside", metavar="COMMIT", help="Measure this version at the same time, on a second pair.")
@click.option("--as-init", is_flag=True, help="With versions, and announcing its name, as `init` makes a pair.")
def main(layout: str, minutes: int, beside: str | None, as_init: bool) -> None:
    """Fails if a goal is missed. Needs root."""
    if os.geteuid() != 0:
        raise click.UsageError("the lab needs root")
    work = f"Count what the nodes of a file server do in {minutes} min at rest"
    with Progress(work, START_SECONDS + SETTLE_SECONDS + 60 * minutes) as progress:
        costs = measure(layout, [THIS, *([beside] if beside else [])], 60 * minutes, progress, as_init=as_init)
    text, missed = report(costs, beside)
    click.echo(text)
    if missed:
        raise SystemExit("\n  ".join(["the goal is missed:", *missed]))


if __name__ == "__main__":
    main()
