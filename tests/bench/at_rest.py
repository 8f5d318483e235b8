"""What watching a whole file server at rest costs: `orchestrate supervise` beside two real kernels, its memory and its
CPU.

python -m tests.bench.at_rest [--minutes 3]
"""

from __future__ import annotations

import os
import time
from pathlib import Path

import click
from attrs import frozen

from fixtures.lab import Lab
from tests.bench.folder import bench_folder
from tests.bench.progress import Progress, table
from tests.lab.stack_cluster import SPEC, StackCluster
from tests.lab.supervised import Supervised, supervising

GOAL_MIB, GOAL_SHARE = 60, 0.005
START_SECONDS = 90
"""Until the file server is up, and to take it down."""


@frozen
class Held:
    """What a process has, and has used so far."""

    at: float
    cpu: float
    resident: float
    """MiB."""


def held(pid: int) -> Held:
    """From /proc/PID/stat (proc(5): utime, stime and rss are fields 14, 15 and 24)."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    cpu = (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
    return Held(time.monotonic(), cpu, int(fields[21]) * os.sysconf("SC_PAGE_SIZE") / 2**20)


def watch(supervisor: Supervised, minutes: float) -> tuple[Held, Held]:
    """Its first figures and its last. All has to be well at each tenth of the time."""
    first = held(supervisor.process.pid)
    for _ in range(10):
        time.sleep(minutes * 6)  # this is what is measured: time in which nothing happens
        if not supervisor.whole():
            raise SystemExit("something happened meanwhile:\n" + "\n".join(supervisor.timed()))
    return first, held(supervisor.process.pid)


@click.command()
@click.option("--minutes", type=float, default=3, show_default=True)
def main(minutes: float) -> None:
    """Bring it up, watch it, and tell."""
    work = Progress(
        f"Supervise a whole file server at rest for {minutes:g} min, on real kernels", START_SECONDS + 60 * minutes
    )
    with bench_folder() as name, work as progress:
        folder = Path(name)
        lab = Lab(folder / "lab")
        try:
            lab.up(SPEC)
            nodes = StackCluster(lab, folder)
            nodes.up("-q")
            progress.now("at rest")
            with supervising(nodes, folder) as supervisor:
                first, last = watch(supervisor, minutes)
        finally:
            lab.down()
    share = (last.cpu - first.cpu) / (last.at - first.at)
    click.echo(
        table(
            (f"`supervise` at rest for {minutes:g} min", "measured", "at most"),
            ("memory at first", f"{first.resident:.1f} MiB", ""),
            ("memory at the end", f"{last.resident:.1f} MiB", f"{GOAL_MIB} MiB"),
            ("CPU", f"{share:.2%} of a core", f"{GOAL_SHARE:.1%}"),
        )
    )


if __name__ == "__main__":
    main()
