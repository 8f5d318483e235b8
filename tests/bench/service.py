"""How long clients of a service wait if something happens to the node that serves, with `orchestrate` and with
Pacemaker.

    python -m tests.bench.service [--runs 10] [--only orchestrate]
    python -m tests.bench.service --state FILE --minutes 20     (again and again: it goes on where it was)

A client writes all the while. Each event also has to lose no line that the client was promised, and never may both
nodes serve.
"""

from __future__ import annotations

from functools import partial
from pathlib import Path

from fixtures.lab import Lab, LabSpec
from fixtures.lab.config import cluster_toml
from tests.bench.rounds import ORCHESTRATE, PACEMAKER, Rounds, at_any_moment, command
from tests.lab.pacemaker_service import PacemakerService
from tests.lab.power_switch import INSTALL, power_switch
from tests.lab.service_events import EVENTS, Product, happen, mend, supervised
from tests.lab.service_pair import ServicePair

SPEC = LabSpec(memory=400, disk=48, flavour="full")


def pause(product: Product, name: str, number: int) -> float:
    """The client's longest pause in one run of an event."""
    event = next(one for one in EVENTS if one.name == name)
    if event.alone:
        at_any_moment(number)
    return happen(product, event).seconds


def of_orchestrate(pair: ServicePair, rounds: Rounds) -> None:
    """`orchestrate supervise`, and `orchestrate move`."""
    with supervised(pair) as product:
        rounds.play(ORCHESTRATE, partial(pause, product))
        mend(product)


def of_pacemaker(pair: PacemakerService, rounds: Rounds) -> None:
    """Pacemaker with the same power switch."""
    pair.both(INSTALL)
    with power_switch(pair.lab):
        pair.take_over()
        rounds.play(
            PACEMAKER, partial(pause, Product(PACEMAKER, pair, pair.move, pair.ready, back="systemctl start pacemaker"))
        )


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
