"""How time and memory grow with what there is to do: at the usual size, at ten times and at a hundred times it. `make
growth`

Each figure is of a process of its own: processor time, and the memory that the work adds. All of it is done without a
node.
"""

from __future__ import annotations

import atexit
import gzip
import io
import json
import resource
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from itertools import count, islice
from pathlib import Path

import click
from attrs import frozen

from orchestrator.config import load
from orchestrator.run.journal import Journal, records_newest_first, unfinished_steps
from orchestrator.subjects.splitbrain.extents import Extents
from orchestrator.subjects.splitbrain.file_changes import NodeFileTree, classify_file_changes
from orchestrator.subjects.splitbrain.file_tree_parser import FileSystemLayout, parse_file_listing
from orchestrator.subjects.splitbrain.lvm_metadata import LinearSegment
from orchestrator.text.output_sections import OutputSections
from states.model.facts import ClusterFacts
from states.model.goal import Goal, RunLedger
from states.model.resource_on_node import join_volumes
from states.planning.decide import decide
from states.planning.plan import build_plan
from states.planning.repair.limits import RepairHistory
from states.planning.repair.plan import RepairPolicies
from states.watch.supervisor_decision import decide_alarms_and_repair
from tests.states.plan_size_support import cluster

Work = Callable[[], object]
TOML = """\
[cluster]
name = "large"
accept_no_fencing = true
[node.a]
address = "192.0.2.1"
[node.b]
address = "192.0.2.2"
"""
RESOURCE = """\
[resource.r{0}]
disk = "/dev/vg/r{0}"
minor = {0}
port = {1}
"""
EXTENTS = """\
File size of {0} is 4096 (8 blocks of 512 bytes)
 ext:     logical_offset:        physical_offset: length:   expected: flags:
   0:        0..       7: {1:10d}..{2:10d}:      8:             last,eof
{0}: 1 extent found
"""


def planned(size: int) -> Work:
    """A plan from blank disks to shares."""
    goal, facts = cluster("blank", size, served=True)
    return lambda: build_plan(goal, facts)


def decided(size: int) -> Work:
    """What follows from each new look or event of a run."""
    goal, facts = cluster("healthy", size, served=True)
    return lambda: decide(goal, facts, RunLedger())


def of_volumes(like: str, size: int) -> tuple[Goal, ClusterFacts]:
    """One resource with so many volumes, all in one condition."""
    goal, facts = cluster(like, 1, served=False)
    sides = [
        join_volumes(tuple(node.side("r0").changed(number=number) for number in range(size))) for node in facts.nodes
    ]
    return goal, ClusterFacts(tuple(node.with_side("r0", side) for node, side in zip(facts.nodes, sides, strict=True)))


def volumes_planned(size: int) -> Work:
    """A plan from blank disks to two Primaries."""
    goal, facts = of_volumes("blank", size)
    return lambda: build_plan(goal, ClusterFacts(facts.nodes))


def volumes_judged(size: int) -> Work:
    """What a supervisor makes of a new picture. The facts are new, too, because they keep what was worked out from
    them."""
    goal, facts = of_volumes("healthy", size)
    return lambda: decide_alarms_and_repair(
        RepairPolicies(), goal, ClusterFacts(facts.nodes), RunLedger(), RepairHistory(), 1e9
    )


def judged(size: int) -> Work:
    """What a supervisor makes of a picture in which every resource raises an alarm."""
    goal, facts = cluster("down", size, served=True)
    return lambda: decide_alarms_and_repair(RepairPolicies(), goal, facts, RunLedger(), RepairHistory(), 1e9)


def folder() -> Path:
    """A new folder, until this process ends."""
    path = Path(tempfile.mkdtemp(prefix="orchestrate-growth-"))
    atexit.register(shutil.rmtree, path)
    return path


def configured(size: int) -> Work:
    """Reading cluster.toml."""
    path = folder() / "cluster.toml"
    path.write_text(TOML + "".join(RESOURCE.format(number, 7000 + number) for number in range(size)))
    return lambda: load(path)


def cut(size: int) -> Work:
    """A node's answer that is nothing but headings."""
    text = "==a\n" + "==\n" * size
    return lambda: OutputSections.parse(text)


def journal(size: int) -> Path:
    """A journal of so many records, as runs leave it."""
    path = folder() / "journal.jsonl"
    ids = "6D1A8F2A1E5B3C1{:X}:0000000000000000:8F2A1E5B3C116D1A:0000000000000000"
    seen = [
        {"kind": "known", "run": "1", "resource": "r0", "node": "a", "identifiers": ids.format(number)}
        for number in range(16)
    ]
    moved = {
        "kind": "moved",
        "run": "1",
        "resource": "r0",
        "from": "Connecting",
        "to": "Primary",
        "event": "promoted",
        "surprise": False,
    }
    with Journal(path, count(10**9).__next__) as written:
        for first in range(0, size, 1000):
            written.write(
                *(moved if number % 2 else seen[number % 16] for number in range(first, min(first + 1000, size))),
                sync=False,
            )
    return path


def opened(size: int) -> Work:
    """What every command does with the journal before it begins."""
    path = journal(size)
    return lambda: Journal(path, time.time).__exit__(None, None, None)


def last_lines(size: int) -> Work:
    """`orchestrate journal -n 20`."""
    path = journal(size)
    return lambda: (tuple(islice(records_newest_first(path), 20)), unfinished_steps(path))


def walk(size: int, changed: int) -> bytes:
    """What a node sends of a file system with so many names, 100 in a folder; every `changed`-th was changed lately."""

    def parts() -> Iterator[tuple[str, str]]:
        for number in range(size):
            folder = number % 100 == 0
            path = f"folder {number // 100:06d}" + ("" if folder else f"/a file {number:07d}.txt")
            later = number % changed == 0
            listed = f"{number + 2}\t{'d' if folder else 'f'}\t4096\t17.{number:010d}\t{17 + later}.{number:010d}\t644\troot:root\t{path}\0"
            yield listed, EXTENTS.format(f"./{path}", 16 * number, 16 * number + 7)

    listed, extents = ("".join(part).encode() for part in zip(*parts(), strict=True))
    frames = ((b"block", b"4096 ef53\n"), (b"list", listed), (b"extents", extents))
    return gzip.compress(b"".join(b"%s %d\n%s" % (name, len(part), part) for name, part in frames), 1)


def compared(size: int) -> Work:
    """The file systems of both sides of a split brain, on volumes of LVM in as many pieces as there are folders."""
    with ProcessPoolExecutor(1) as apart:  # so that its memory is not counted
        one, other = apart.map(walk, (size, size), (size, 50))
    place = FileSystemLayout(tuple(LinearSegment(1600 * number, 1600, 3200 * number) for number in range(size // 100)))
    dirty = Extents.from_runs((4 * number, 1) for number in range(0, size, 50))

    def work() -> object:
        sides = [
            NodeFileTree(name, parse_file_listing(io.BytesIO(packed), "ext4", place).entries, dirty)
            for name, packed in (("a", one), ("b", other))
        ]
        return classify_file_changes("", *sides, exact=True)

    return work


@frozen
class Row:
    """What grows. `usual`: its usual number."""

    what: str
    usual: int
    made: Callable[[int], Work]


ROWS = {
    "plan": Row("`plan`: blank resources, each with a file system and a share", 3, planned),
    "decide": Row("one decision of `up`: the same resources, healthy", 3, decided),
    "judge": Row("one judgement of `supervise`: the same, each with an alarm", 3, judged),
    "volumes": Row("`plan`: blank volumes of one resource", 2, volumes_planned),
    "watched": Row("one judgement of `supervise`: healthy volumes of one resource", 2, volumes_judged),
    "config": Row("cluster.toml: resources", 3, configured),
    "sections": Row("a node's answer: lines", 10_000, cut),
    "journal": Row("start of any command: records in the journal", 10_000, opened),
    "last": Row("`journal -n 20`: records in the journal", 10_000, last_lines),
    "names": Row("`recover-splitbrain`: file names on each side", 10_000, compared),
}


def peak() -> float:
    """MiB that this process has had in memory at most."""
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024


def seconds(work: Work, times: int = 3) -> float:
    """Processor time of this process for one turn: the least of some, for other processes can only add to it."""
    found = []
    for _ in range(times):
        began = time.process_time()
        work()
        found.append(time.process_time() - began)
        if found[-1] > 1:
            break
    return min(found)


def measured(name: str, size: int) -> tuple[float, float]:
    """Seconds and MiB of a row at one size, in a new process."""
    argv = (sys.executable, "-m", "tests.bench.growth", "--one", name, str(size))
    took, more = json.loads(subprocess.run(argv, check=True, capture_output=True, text=True).stdout)
    return took, more


def amount(value: float) -> str:
    """Three digits at most."""
    return f"{value:.0f}" if value >= 100 else f"{value:.2g}"


@click.command()
@click.option("--one", type=(click.Choice(list(ROWS)), int), hidden=True, help="Measure this row at this size, here.")
@click.argument("names", nargs=-1, type=click.Choice(list(ROWS)))
def main(one: tuple[str, int] | None, names: tuple[str, ...]) -> None:
    """Print the table, of these rows or of all."""
    if one is not None:
        work = ROWS[one[0]].made(one[1])
        before = peak()
        took = seconds(work)
        click.echo(json.dumps([took, peak() - before]))
        return
    click.echo("| what grows | usual | x10 | x100 | time, x10 to x100 |\n|---|---|---|---|---|")
    for name in names or ROWS:
        row, found = ROWS[name], []
        for size in (row.usual, 10 * row.usual, 100 * row.usual):
            found.append(measured(name, size))
        cells = [f"{amount(1000 * took)} ms, {amount(more)} MiB" for took, more in found]
        click.echo(
            f"| {row.what} | {row.usual:,}: {cells[0]} | {cells[1]} | {cells[2]} | x{found[2][0] / found[1][0]:.1f} |"
        )


if __name__ == "__main__":
    main()
