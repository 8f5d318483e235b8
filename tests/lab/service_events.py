"""What can happen to the node that serves, while a client writes: no confirmed line may be lost, and never may both
nodes serve."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import pairwise

from attrs import frozen

from fixtures.lab import Lab
from fixtures.lab.layout import NETWORKS
from fixtures.lab.notes import writing
from fixtures.lab.system import wait_until
from tests.lab.cluster import N1, N2
from tests.lab.saved import gi
from tests.lab.service_pair import MEND_DISK, ServicePair

NOTICED = 45.0
"""Seconds within which a product has moved the service off a node without a disk, if it does that at all."""
LONG = 300.0
"""Seconds within which clients are served again, or the event has failed."""


@frozen
class Event:
    """What happens to the node that serves. `lost`: it has no power afterwards. `moves`: the other node serves
    afterwards. `alone`: that one is not needed, so nothing has to be mended before. `reboots`: the node's
    journal is gone afterwards. `outvoted`: it runs on without quorum, and is switched off after the measurement."""

    name: str
    happen: Callable[[Product, str], object]
    lost: bool = False
    moves: bool = False
    alone: bool = False
    reboots: bool = False
    outvoted: bool = False


@frozen
class Product:
    """A program that looks after the service. `move`: as an administrator types it. `ready`: it could have the other
    node take over. `back`: what people type on a node that was off."""

    name: str
    pair: ServicePair
    move: Callable[[str], object]
    ready: Callable[[], bool]
    back: str = ":"


@frozen
class ClientPause:
    """The client's longest pause. `until_noticed`: the seconds of it before DRBD on the other node had lost its peer."""

    seconds: float
    until_noticed: float = 0.0


def other(node: str) -> str:
    """The node beside this one."""
    return N2 if node == N1 else N1


def no_network(lab: Lab, node: str) -> None:
    """Both of its cables are pulled."""
    for network in NETWORKS:
        lab.cut(node, network)


def disk_fails(product: Product, node: str) -> None:
    """DRBD goes on through the other node, so clients wait only if the product moves the service."""
    product.pair.lose_disk(node)
    wait_until(lambda: not product.pair.serves_alone(node), NOTICED, interval=2)


EVENTS = (
    Event("planned move", lambda product, node: product.move(other(node)), moves=True),
    Event("power cut", lambda product, node: product.pair.lab.power_off(node), lost=True, moves=True),
    Event("hanging kernel", lambda product, node: product.pair.lab.hang(node), lost=True, moves=True),
    Event("no network", lambda product, node: no_network(product.pair.lab, node), lost=True, moves=True),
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
    """When systemd last started or stopped the unit there, in seconds since the epoch. The nodes have this machine's
    clock. systemd itself forgets this of a stopped unit, but its journal does not."""
    return float(pair.sh(node, "journalctl -q -u notes -o short-unix _PID=1 | tail -n 1").split()[0])


def happen(product: Product, event: Event, connect_seconds: float = 1.0, lines_before: int = 0) -> ClientPause:
    """Let an event happen while a client writes, once it has so many answers. Returns its longest pause. Raises
    AssertionError if something is wrong."""
    pair, what = product.pair, f"{product.name}, {event.name}"
    if not event.alone:
        mend(product)
    node = pair.serving()
    with power_of(pair.lab, node) as off, writing(pair.lab, LONG, connect_seconds) as writer:
        assert wait_until(lambda: len(writer.answered) >= lines_before, LONG), f"{what}: the client is too slow"
        event.happen(product, node)
    if event.outvoted:
        pair.lab.power_off(node)
    there = pair.serving()
    lost = writer.answered.keys() - pair.written(there)
    assert not lost, f"{what}: {len(lost)} lines that were promised are lost"
    assert there != node or not event.moves, f"{what}: it did not move"
    if there != node and not event.reboots and not event.outvoted:
        ended = off[0] if event.lost else changed(pair, node)
        assert changed(pair, there) >= ended, f"{what}: {there} began to serve before {node} had ended"
    if not (event.lost or event.outvoted):
        return ClientPause(writer.longest)
    longest = max(pairwise(writer.answered.values()), key=lambda times: times[1] - times[0])
    began, ended = (at + time.time() - time.monotonic() for at in longest)
    noticed = max((at for at in losses_of_peer(pair, there) if began < at < ended), default=began)
    return ClientPause(writer.longest, noticed - began)


def losses_of_peer(pair: ServicePair, node: str) -> list[float]:
    """When DRBD there has lost a Primary, or has agreed on that with a tie-breaker, in seconds since the epoch."""
    lines = pair.sh(node, "journalctl -q -k -o short-unix").splitlines()
    return [float(line.split()[0]) for line in lines if "peer( Primary -> Unknown )" in line or "[lost-peer]" in line]


def mend(product: Product) -> None:
    """Both nodes get their power, cables and disks again, and all the data."""
    pair = product.pair
    pair.lab.heal()
    for node in (N1, N2):
        if pair.lab.power_on(node):
            pair.sh(node, product.back)
    pair.both(f"if grep -q ds:Diskless/ /proc/drbd; then {MEND_DISK}; drbdadm attach r0; fi")
    whole = wait_until(lambda: together(pair) and product.ready(), LONG, interval=1.5)
    assert whole, f"{product.name}: the pair is not whole after {LONG:.0f} s: {pair.both('cat /proc/drbd')}"


def together(pair: ServicePair) -> bool:
    """Both nodes have all the data. A node that was cut off and went on writing has to give up those changes first:
    people decide that."""
    if pair.whole():
        return True
    seen = pair.both("cat /proc/drbd").values()
    if any("cs:StandAlone" in said for said in seen) and all(
        gi(pair, node).split(":")[1].strip("0") for node in (N1, N2)
    ):
        there = other(pair.serving())
        pair.sh(there, "drbdadm disconnect r0; drbdadm connect --discard-my-data r0")
        pair.sh(other(there), "drbdadm connect r0")
    return False


@contextmanager
def supervised(pair: ServicePair) -> Iterator[Product]:
    """`orchestrate supervise`, and `orchestrate move`."""

    def move(to: str) -> None:
        said = pair.run("move", "notes", "--to", to)
        assert said.code == 0, said.err

    with pair.supervised():
        yield Product("orchestrate", pair, move, pair.idle)
