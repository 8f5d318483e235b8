"""The servers on real kernels of the lab, with all their layers. The pair stays, and one rival after the other joins it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from attrs import evolve

from fixtures.clients import crowd
from fixtures.lab import Lab
from tests.bench.capacity.servers import ONE_SERVES, PACEMAKER, PLAIN, PLAIN_SAMBA, Server
from tests.bench.shares_pairs import HandMadeGfs2
from tests.bench.working_day import WITHOUT_PORT_BLOCK
from tests.lab import kinds
from tests.lab.cluster import N1, N2, booted
from tests.lab.finished import Kind, copy_of
from tests.lab.office import until
from tests.lab.tutorial_support import held_addresses

SPEC = evolve(kinds.AS_INIT, disks=1, client=False)
OWN_ADDRESSES = {"10.99.0.11": N1, "10.99.0.12": N2}


def _server(lab: Lab, nodes: dict[str, str]) -> Server:
    return Server(lab.network.enter(), {one: partial(lab.processor_seconds, node) for one, node in nodes.items()})


@contextmanager
def _as_init_makes_it(kind: Kind, folder: Path) -> Iterator[Server]:
    with copy_of(kind, folder) as pair:
        until(pair.is_at_rest, "the pair is at rest")
        yield _server(pair.lab, {one: node for node in (N1, N2) for one in held_addresses(pair, node)})


@contextmanager
def _plain(folder: Path) -> Iterator[Server]:
    with booted(folder / "lab", evolve(SPEC, nodes=1)) as lab:
        lab.run(N1, f"{PLAIN_SAMBA}systemctl restart smbd", check=True)
        yield _server(lab, {"10.99.0.11": N1})


@contextmanager
def _pacemaker(folder: Path) -> Iterator[Server]:
    with booted(folder / "lab", SPEC) as lab:
        pair = HandMadeGfs2(lab, folder)
        pair.both(WITHOUT_PORT_BLOCK)
        pair.make()
        until(lambda: pair.whole() and pair.ready(), "Pacemaker serves")
        yield evolve(_server(lab, OWN_ADDRESSES), share=crowd.SHARE, user=crowd.USER, password=crowd.PASSWORD)


both_serve = partial(_as_init_makes_it, kinds.BOTH_SERVE)
RIVALS = {PLAIN: _plain, ONE_SERVES: partial(_as_init_makes_it, kinds.ONE_SERVES), PACEMAKER: _pacemaker}
