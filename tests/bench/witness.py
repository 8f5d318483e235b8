"""How long clients wait without a power switch: `orchestrate` with a witness, beside Pacemaker with sbd and a qdevice.

    python -m tests.bench.witness [--runs 10]

The programs get the same kind of lab, one after the other. No event may lose a confirmed line, or reset the node that
is left.
"""

from __future__ import annotations

import statistics
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import click
from attrs import frozen

from fixtures.lab import Lab, LabSpec
from fixtures.lab.config import NO_FENCING, cluster_toml
from fixtures.lab.layout import WitnessPlan
from fixtures.lab.notes import writing
from tests.bench.folder import bench_folder
from tests.bench.pacemaker_sbd import START, PacemakerSbd
from tests.bench.rounds import ORCHESTRATE, PACEMAKER, median_and_range
from tests.lab.service_events import LONG, Product, mend, no_network, other
from tests.lab.service_pair import ServicePair

GOAL_RATIO = 0.5
AFTERMATH_SECONDS = 10.0
"""The client goes on for so long after its first answers, so that a second pause is counted, too."""
WITH_WITNESS = f"""\
[supervise]
on_nodes = true

[witness]
address = "{WitnessPlan().address}"
user = "{WitnessPlan().user}"
watchdog = "/dev/watchdog"

[resource.r0]"""


@frozen
class Fault:
    """`hits_standby`: it happens to the node that does not serve."""

    name: str
    happen: Callable[[Lab, str], object]
    hits_standby: bool = False


def power_cut(lab: Lab, node: str) -> None:
    """The BMC loses its power, too."""
    lab.power_off(node, with_bmc=True)


FAULTS = (
    Fault("power cut", power_cut),
    Fault("hanging kernel", Lab.hang),
    Fault("all cables", no_network),
    Fault("standby's power", power_cut, hits_standby=True),
    Fault("replication cable", lambda lab, node: lab.cut(node, "repl"), hits_standby=True),
)


@contextmanager
def new_lab(folder: Path, spec: LabSpec) -> Iterator[Lab]:
    """Its cluster.toml has two nodes and DRBD alone, whatever else the lab has."""
    lab = Lab(folder / "lab")
    try:
        lab.up(spec)
        lab.config_path.write_text(cluster_toml(lab.layout, LabSpec()))
        yield lab
    finally:
        lab.down()


@contextmanager
def with_witness(folder: Path) -> Iterator[Product]:
    """No fence agent, and no supervisor outside the nodes."""
    with new_lab(folder, LabSpec(memory=400, disk=48, flavour="full", witness=True)) as lab:
        pair = ServicePair(lab, folder)
        pair.install()
        pair.changes |= {NO_FENCING: "", "[resource.r0]": WITH_WITNESS}
        pair.up(timeout=900)
        yield Product(ORCHESTRATE, pair, lambda to: pair.run("move", "notes", "--to", to), pair.looks_after_itself)


@contextmanager
def with_sbd(folder: Path, fencing: str) -> Iterator[Product]:
    """`orchestrate` makes the pair, so both programs have the same time-outs of DRBD."""
    with new_lab(folder, LabSpec(nodes=3, memory=400, disk=48, flavour="full")) as lab:
        pair = PacemakerSbd(lab, folder, fencing=fencing)
        pair.install()
        pair.up()
        assert pair.run("down").code == 0
        pair.take_over()
        yield Product(PACEMAKER, pair, pair.move, pair.ready, START)


@contextmanager
def off_after_reset(lab: Lab, node: str) -> Iterator[None]:
    """A node that is reset stays off meanwhile. A lab node boots in seconds, and a server takes longer than any of these
    pauses."""
    boots, over = lab.boots(node), threading.Event()

    def watch() -> None:
        while not over.wait(0.1):
            if lab.boots(node) > boots:
                lab.power_off(node)
                return

    thread = threading.Thread(target=watch)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()


def play(product: Product, fault: Fault) -> float:
    """The client's longest pause. The pair is whole before and afterwards. Raises AssertionError."""
    pair, lab, what = product.pair, product.pair.lab, f"{product.name}, {fault.name}"
    hit = other(pair.serving()) if fault.hits_standby else pair.serving()
    left, boots = other(hit), lab.boots(other(hit))
    with off_after_reset(lab, hit), writing(lab, LONG) as writer:
        fault.happen(lab, hit)
        answers = len(writer.answered)
        pair.until(lambda: len(writer.answered) > answers + 5, f"{what}: the client is served", LONG)
        time.sleep(AFTERMATH_SECONDS)  # that is part of what is measured
    assert lab.boots(left) == boots, f"{what}: {left} was reset"
    lost = writer.answered.keys() - pair.written(left)
    assert not lost, f"{what}: {len(lost)} lines that were promised are lost"
    if not fault.hits_standby:
        lab.power_off(hit)  # it may still hang, or would reset itself as soon as it hears that it has lost
    mend(product)
    return writer.longest


def measure(product: Product, runs: int) -> dict[str, list[float]]:
    """The pauses of each fault."""
    pauses = {fault.name: list[float]() for fault in FAULTS}
    mend(product)
    for fault in FAULTS * runs:
        pauses[fault.name].append(pause := play(product, fault))
        click.echo(f"{product.name}: {fault.name}: {pause:.1f} s", err=True)
    return pauses


@click.command()
@click.option("--runs", type=click.IntRange(1), default=1, show_default=True, envvar="RUNS")
@click.option(
    "--fencing",
    type=click.Choice(["resource-and-stonith", "resource-only"]),
    default="resource-and-stonith",
    show_default=True,
    help="DRBD's setting under Pacemaker. With resource-only, a Primary confirms writes before it is known to have won.",
)
def main(runs: int, fencing: str) -> None:
    """Fails if a pause is more than half of Pacemaker's."""
    with bench_folder() as name:
        with with_witness(Path(name) / "witness") as product:
            ours = measure(product, runs)
        with with_sbd(Path(name) / "sbd", fencing) as product:
            theirs = measure(product, runs)
    ratios = {fault: statistics.median(ours[fault]) / statistics.median(theirs[fault]) for fault in ours}
    click.echo(f"{'clients wait':18}{ORCHESTRATE:>30}{PACEMAKER:>30}   ratio")
    for fault, ratio in ratios.items():
        click.echo(f"{fault:18}{median_and_range(ours[fault]):>30}{median_and_range(theirs[fault]):>30}   {ratio:.2f}")
    if missed := [fault for fault, ratio in ratios.items() if ratio > GOAL_RATIO]:
        raise SystemExit(f"the goal is missed: {', '.join(missed)}")


if __name__ == "__main__":
    main()
