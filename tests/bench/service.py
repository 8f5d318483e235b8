"""How long clients of a service wait if something happens to the node that serves, with `orchestrate` and with Pacemaker.

    python -m tests.bench.service [--runs 10] [--only orchestrate]
    python -m tests.bench.service --state FILE --minutes 20     (again and again: it goes on where it was)

A client writes all the while. Each event also has to lose no line that the client was promised, and never may both nodes serve.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from attrs import frozen

from fixtures.lab import Lab, LabSpec
from fixtures.lab.config import cluster_toml
from fixtures.lab.layout import NETWORKS
from fixtures.lab.notes import writing
from fixtures.lab.system import wait_until
from tests.bench.rounds import ORCHESTRATE, PACEMAKER, Rounds, at_any_moment, command
from tests.lab.cluster import N1, N2
from tests.lab.pacemaker_service import PacemakerService
from tests.lab.power_switch import INSTALL, power_switch
from tests.lab.saved import gi
from tests.lab.service_pair import MEND_DISK, ServicePair

SPEC = LabSpec(memory=400, disk=48, flavour="full")
NOTICED = 45.0
"""Seconds within which a product has moved the service off a node without a disk, if it does that at all."""
LONG = 300.0
"""Seconds within which clients are served again, or the bench gives up."""


@frozen
class Event:
    """What happens to the node that serves. `lost`: it has no power afterwards. `moves`: the other node serves afterwards. `alone`: that
    one is not needed, so nothing has to be mended before."""

    name: str
    happen: Callable[[Product, str], object]
    lost: bool = False
    moves: bool = False
    alone: bool = False


@frozen
class Product:
    """A program that looks after the service. `move`: as an administrator types it. `ready`: it could have the other node take
    over. `back`: what people type on a node that was off."""

    name: str
    pair: ServicePair
    move: Callable[[str], object]
    ready: Callable[[], bool]
    back: str = ":"


def other(node: str) -> str:
    """The node beside this one."""
    return N2 if node == N1 else N1


def no_network(product: Product, node: str) -> None:
    """Both of its cables are pulled."""
    for network in NETWORKS:
        product.pair.lab.cut(node, network)


def disk_fails(product: Product, node: str) -> None:
    """DRBD goes on through the other node, so clients wait only if the product moves the service."""
    product.pair.lose_disk(node)
    wait_until(lambda: not product.pair.serves_alone(node), NOTICED, interval=2)


EVENTS = (
    Event("planned move", lambda product, node: product.move(other(node)), moves=True),
    Event("power cut", lambda product, node: product.pair.lab.power_off(node), lost=True, moves=True),
    Event("hanging kernel", lambda product, node: product.pair.lab.hang(node), lost=True, moves=True),
    Event("no network", no_network, lost=True, moves=True),
    Event("unit killed", lambda product, node: product.pair.sh(node, "systemctl kill -s KILL notes"), alone=True),
    Event("disk fails", disk_fails),
)


@contextmanager
def power_of(lab: Lab, node: str) -> Iterator[list[float]]:
    """Notes when a node has lost its power, in seconds since the epoch."""
    found, over = list[float](), threading.Event()

    def watch() -> None:
        while lab.is_on(node) and not over.wait(0.02):
            pass
        found.append(time.time())

    thread = threading.Thread(target=watch)
    thread.start()
    try:
        yield found
    finally:
        over.set()
        thread.join()


def changed(pair: ServicePair, node: str) -> float:
    """When systemd last started or stopped the unit there, in seconds since the epoch. The nodes have this machine's clock. systemd itself
    forgets this of a stopped unit, but its journal does not."""
    return float(pair.sh(node, "journalctl -q -u notes -o short-unix _PID=1 | tail -n 1").split()[0])


def happen(product: Product, name: str, number: int) -> float:
    """Let an event happen while a client writes. Returns its longest pause. Raises SystemExit if something is wrong."""
    event = next(one for one in EVENTS if one.name == name)
    pair, what = product.pair, f"{product.name}, {event.name}"
    if event.alone:
        at_any_moment(number)
    else:
        mend(product)
    node = pair.serving()
    with power_of(pair.lab, node) as off, writing(pair.lab, LONG) as writer:
        event.happen(product, node)
    there = pair.serving()
    lost = writer.answered.keys() - pair.written(there)
    if lost:
        raise SystemExit(f"{what}: {len(lost)} lines that were promised are lost")
    if event.moves and there == node:
        raise SystemExit(f"{what}: it did not move")
    if there != node and changed(pair, there) < (off[0] if event.lost else changed(pair, node)):
        raise SystemExit(f"{what}: {there} began to serve before {node} had ended")
    return writer.longest


def mend(product: Product) -> None:
    """Both nodes get their power, cables and disks again, and all the data."""
    pair = product.pair
    pair.lab.heal()
    for node in (N1, N2):
        if pair.lab.power_on(node):
            pair.sh(node, product.back)
    pair.both(f"if grep -q ds:Diskless/ /proc/drbd; then {MEND_DISK}; drbdadm attach r0; fi")
    if not wait_until(lambda: together(pair) and product.ready(), LONG, interval=1.5):
        raise SystemExit(f"{product.name}: the pair is not whole after {LONG:.0f} s: {pair.both('cat /proc/drbd')}")


def together(pair: ServicePair) -> bool:
    """Both nodes have all the data. A node that was cut off and went on writing has to give up those changes first: people decide that."""
    if pair.whole():
        return True
    seen = pair.both("cat /proc/drbd").values()
    if any("cs:StandAlone" in said for said in seen) and all(gi(pair, node).split(":")[1].strip("0") for node in (N1, N2)):
        there = other(pair.serving())
        pair.sh(there, "drbdadm disconnect r0; drbdadm connect --discard-my-data r0")
        pair.sh(other(there), "drbdadm connect r0")
    return False


def of_orchestrate(pair: ServicePair, rounds: Rounds) -> None:
    """`orchestrate supervise`, and `orchestrate move`."""
    def move(to: str) -> None:
        said = pair.run("move", "notes", "--to", to)
        if said.code:
            raise SystemExit(f"move: {said.err}")

    with pair.supervised():
        product = Product(ORCHESTRATE, pair, move, pair.idle)
        rounds.play(ORCHESTRATE, partial(happen, product))
        mend(product)


def of_pacemaker(pair: PacemakerService, rounds: Rounds) -> None:
    """Pacemaker with the same power switch."""
    pair.both(INSTALL)
    with power_switch(pair.lab):
        pair.take_over()
        rounds.play(PACEMAKER, partial(happen, Product(PACEMAKER, pair, pair.move, pair.ready, back="systemctl start pacemaker")))


def measure(lab: Lab, folder: Path, rounds: Rounds) -> None:
    """Both products on the same nodes, one after the other."""
    lab.up(SPEC)
    lab.config_path.write_text(cluster_toml(lab.layout, LabSpec()))  # DRBD alone, whatever else the nodes have
    pair = PacemakerService(lab, folder)
    pair.install()
    pair.up()
    if rounds.left(ORCHESTRATE):
        of_orchestrate(pair, rounds)
    if rounds.left(PACEMAKER):
        assert pair.run("down").code == 0
        of_pacemaker(pair, rounds)


if __name__ == "__main__":
    command(tuple(event.name for event in EVENTS), measure)()
