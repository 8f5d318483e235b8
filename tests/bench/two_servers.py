"""How long clients wait with supervisors on the nodes, beside Pacemaker and beside the floor of `bare_service`.

    python -m tests.bench.two_servers [--runs 10]

Each program has a pair of its own, and they take turns at each event, so a busy machine slows all of them. No event may
lose a confirmed line. DRBD notices a loss after a time that varies by a second, whichever program runs. So the overhead
over the floor gives both programs the median of that time, and adds what each took afterwards.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from statistics import median

import click
from attrs import evolve

from fixtures.lab import Lab, LabSpec, notes
from fixtures.lab.config import cluster_toml
from orchestrator.supervisor.observe.observer import CALM_SECONDS
from tests.bench.folder import bench_folder
from tests.bench.rounds import ORCHESTRATE, PACEMAKER, median_and_range
from tests.lab.bare_service import BareService
from tests.lab.cluster import DRBD_9, N1, N2, drbd_9_spec
from tests.lab.pacemaker_service import PacemakerService
from tests.lab.power_switch import FENCE, INSTALL, power_switch
from tests.lab.service_events import EVENTS, ClientPause, Event, Product, happen, mend, no_network
from tests.lab.service_pair import ServicePair

FLOOR = "the floor"
GOAL_OVERHEAD, GOAL_MIB = 0.2, 70
CONNECT_SECONDS = 0.1
"""Between the client's attempts to connect. It cannot tell pauses apart that differ by less."""
LINES_BEFORE = 60
"""Over 3 s. Linux confirms a neighbour 5 s after its first use, and ignores an announcement for a second then."""
Pauses = dict[tuple[str, str], list[ClientPause]]
"""By event and program."""
MOVE, REBOOT = "planned move", "reboot"


def reboot(product: Product, node: str) -> None:
    if isinstance(product.pair, BareService):
        product.pair.stop_at_shutdown(node)
    product.pair.lab.reboot(node)
    product.pair.sh(node, product.back)


PLAYED = (*(one for one in EVENTS if one.moves), Event(REBOOT, reboot, moves=True, reboots=True))
NO_QUORUM = Event("no quorum", lambda product, node: no_network(product.pair.lab, node), moves=True, outvoted=True)
"""On DRBD 9, the Primary is cut off from the other copy and from the tie-breaker."""


@contextmanager
def serving_pair(kind: type[ServicePair], folder: Path, spec: LabSpec) -> Iterator[ServicePair]:
    """Two new nodes with a power switch, or with a tie-breaker. `orchestrate` makes each pair, so all have the same
    time-outs of DRBD."""
    lab = Lab(folder / "lab")
    try:
        lab.up(evolve(spec, memory=400, flavour="full"))
        lab.config_path.write_text(cluster_toml(lab.layout, spec))  # DRBD alone, whatever else the nodes have
        pair = kind(lab, folder, {"[resource.r0]": "[resource.r0]"})
        notes.install(lab)
        if spec.nodes == 2:
            pair.both(INSTALL)
            pair.changes["[resource.r0]"] = FENCE.format(name=N1) + FENCE.format(name=N2) + "\n[resource.r0]"
        with power_switch(lab):
            pair.up(timeout=600)
            yield pair
    finally:
        lab.down()


def on_nodes(pair: ServicePair) -> Product:
    """`move` is typed on this machine."""
    pair.changes["[resource.r0]"] = "[supervise]\non_nodes = true\n" + pair.changes["[resource.r0]"]
    pair.up("--apply-config", timeout=600)

    def move(to: str) -> None:
        said = pair.run("move", "notes", "--to", to)
        assert said.code == 0, said.err

    return Product(ORCHESTRATE, pair, move, pair.looks_after_itself)


def taken_over(name: str, pair: PacemakerService | BareService, back: str) -> Product:
    """Another program serves from the pair."""
    assert pair.run("down").code == 0
    pair.take_over()
    return Product(name, pair, pair.move, pair.ready, back)


def memory_of_supervisors(pair: ServicePair) -> tuple[float, float]:
    """The most that one of them takes: resident MiB, and MiB with each shared page divided among its users (PSS).
    `tests.bench.watching` measures their processor time."""
    read = "awk '/^[RP]ss:/ {print $2}' /proc/$(systemctl show -p MainPID --value orchestrate-node)/smaps_rollup"
    time.sleep(CALM_SECONDS)  # a supervisor rests only so long after the last change, and shows no sign of it
    found = pair.both(read).values()
    resident, shared = (max(int(said.split()[place]) for said in found) / 1024 for place in (0, 1))
    return resident, shared


def take_turns(products: list[Product], events: list[Event], runs: int) -> Pauses:
    """Each program meets each event, and then the next run begins."""
    pauses: Pauses = {(event.name, product.name): [] for event in events for product in products}
    turns = [(event, product) for event in events * runs for product in products]
    began = time.monotonic()
    for played, (event, product) in enumerate(turns, 1):
        pauses[event.name, product.name].append(pause := happen(product, event, CONNECT_SECONDS, LINES_BEFORE))
        mend(product)  # so that no node boots while the next program has its turn
        minutes = (len(turns) - played) * (time.monotonic() - began) / played / 60
        click.echo(f"{product.name}: {event.name}: {pause.seconds:.2f} s. About {minutes:.0f} min left", err=True)
    return pauses


@contextmanager
def products_on_new_pairs(spec: LabSpec, *, pacemaker: bool = False) -> Iterator[list[Product]]:
    """`orchestrate` comes first."""
    with bench_folder() as name, ExitStack() as labs:

        def pair(kind):
            return labs.enter_context(serving_pair(kind, Path(name) / kind.__name__, spec))

        products = [on_nodes(pair(ServicePair)), taken_over(FLOOR, pair(BareService), "drbdadm up r0")]
        if pacemaker:
            products.append(taken_over(PACEMAKER, pair(PacemakerService), "systemctl start pacemaker"))
        yield products


def print_pauses(pauses: Pauses) -> dict[str, float]:
    """Returns each event's overhead over the floor, as a share of it."""
    events, names = (dict.fromkeys(part) for part in zip(*pauses, strict=True))
    overheads = {}
    click.echo(
        f"{'clients wait':16}{''.join(f'{name:>24}' for name in names)}   DRBD   then ours   the floor   overhead"
    )
    for event in events:
        compared = pauses[event, ORCHESTRATE], pauses[event, FLOOR]
        notice = median(one.until_noticed for runs in compared for one in runs)
        ours, floor = (median(one.seconds - one.until_noticed for one in runs) for runs in compared)
        overheads[event] = (ours - floor) / (notice + floor)
        runs = ([one.seconds for one in pauses.get((event, name), ())] for name in names)
        cells = "".join(f"{median_and_range(seconds) if seconds else '':>24}" for seconds in runs)
        click.echo(f"{event:16}{cells}{notice:7.2f}{ours:12.2f}{floor:12.2f}{overheads[event]:11.0%}")
    return overheads


@click.command()
@click.option("--runs", type=click.IntRange(1), default=3, show_default=True, envvar="RUNS")
@click.option("--without-pacemaker", is_flag=True, help="Compare with the floor alone.")
@click.option("--only-planned", is_flag=True, help="Play only a move and a reboot.")
@click.option("--kernel", default="", envvar="KERNEL", help="For the nodes with DRBD 8.4, as for `lab up --kernel`.")
def main(kernel: str, runs: int, without_pacemaker: bool, only_planned: bool) -> None:
    """Fails if a pause is over 1.2 times the floor, a reboot costs more than a move, or a supervisor takes too much."""
    with products_on_new_pairs(LabSpec(disk=48, kernel=kernel), pacemaker=not without_pacemaker) as products:
        pauses = take_turns(products, [one for one in PLAYED if not (only_planned and one.lost)], runs)
        resident, mib = memory_of_supervisors(products[0].pair)
    if DRBD_9 not in os.environ:
        click.echo(f"A Primary without quorum is not measured, because {DRBD_9} names no modules of DRBD 9.")
    elif not only_planned:
        with products_on_new_pairs(drbd_9_spec()) as products:
            pauses |= take_turns(products, [NO_QUORUM], runs)
    missed = [event for event, overhead in print_pauses(pauses).items() if overhead > GOAL_OVERHEAD]
    click.echo(f"a supervisor at rest: {mib:.1f} MiB (PSS; {resident:.1f} resident)")
    rebooted, moved = (median(one.seconds for one in pauses[event, ORCHESTRATE]) for event in (REBOOT, MOVE))
    missed += ["a reboot costs more than a move"] * (rebooted - moved > CONNECT_SECONDS)
    missed += ["the supervisor at rest"] * (mib >= GOAL_MIB)
    if missed:
        raise SystemExit(f"the goal is missed: {', '.join(missed)}")


if __name__ == "__main__":
    main()
