"""The kinds of finished pair, and the marks by which a test asks for them."""

from __future__ import annotations

import json
from functools import partial
from pathlib import Path

import pytest
from attrs import define, evolve

from fixtures.lab import Lab, LabSpec
from fixtures.lab.layout import CLIENT
from orchestrator.config import load
from orchestrator.config.on_node_paths import NODE_FOLDER
from orchestrator.subjects.installation.in_force import author_of
from tests.lab import stack_cluster
from tests.lab import tutorial_support as tutorial
from tests.lab import working_day_support as day
from tests.lab.cluster import N1, N2, Cluster, write_ssh_config
from tests.lab.finished import Kind
from tests.lab.office import until

AS_INIT = LabSpec(flavour="full", memory=1200, disk=1024, disks=3, client=True)
OFFICE = LabSpec(flavour="office-blank", memory=1500, disk=1024, used=True, client=True, packages=tutorial.UPDATERS)
TUTORIALS = {day.BOTH_SERVE: tutorial.BOTH_SERVE, day.ONE_SERVES: tutorial.ONE_SERVES}


@define
class InitPair(Cluster):
    """A pair as `init` makes it, with the user anna and one version. It takes further versions only when asked."""

    layout: str = day.BOTH_SERVE

    @property
    def both_serve(self) -> bool:
        return self.layout == day.BOTH_SERVE

    @property
    def anna(self) -> day.Server:
        """The share `files`, with her login."""
        return day.Server(day.ADDRESSES[self.layout])

    def edit(self, old: str, new: str) -> None:
        """Change cluster.toml."""
        text = self.at.read_text()
        assert old in text, old
        self.at.write_text(text.replace(old, new))

    def apply(self, tables: str = "") -> str:
        """Add these tables to cluster.toml, and bring all of it into force. Returns what `up` said."""
        self.at.write_text(self.at.read_text() + tables)
        return day.type_and_succeed(self, "orchestrate up --apply-config")

    def mount(self) -> None:
        """The client gets the share at /mnt, as in the tutorials."""
        options = f"user={day.USER},password={day.PASSWORD},hard,iocharset=utf8"
        self.lab.run(CLIENT, f"mount -t cifs -o {options} //10.99.0.50/files /mnt", check=True, timeout=300)

    def serving(self) -> str:
        """The node that has the first address."""
        return next(node for node in (N1, N2) if self.lab.is_on(node) and "10.99.0.50" in self._addresses(node))

    def is_serving(self) -> bool:
        """Both copies are in sync, each address is where it belongs, and no supervisor is at work."""
        counts = sorted(len(self._addresses(node)) for node in (N1, N2))
        return (
            counts == [int(self.both_serve), 1]
            and "ds:UpToDate/UpToDate" in self.sh(N1, "cat /proc/drbd")
            and self.idle()
        )

    def is_at_rest(self) -> bool:
        """It serves, and `status` advises nothing."""
        return self.is_serving() and self.run("status", "--json").json()["advice"] is None

    def _addresses(self, node: str) -> list[str]:
        return tutorial.held_addresses(self, node)


def _init_pair(layout: str, lab: Lab, folder: Path) -> InitPair:
    write_ssh_config(lab, folder, "10.99.0.11", "10.99.0.12")
    return InitPair(lab, folder, at=folder / "cluster.toml", is_at_home=True, layout=layout)


def _office_pair(layout: str, lab: Lab, folder: Path) -> InitPair:
    lab.limit(tutorial.LINK_MBIT)
    return evolve(_init_pair(layout, lab, folder), environment=tutorial.FROM_A_PASSWORD_STORE)


def _set_up_by_init(pair: InitPair) -> None:
    day.type_init(pair, pair.layout)
    pair.edit("[versions]\n", "[versions]\nevery_hours = 0\n")
    day.start_pair(pair)


def _set_up_by_tutorial(pair: InitPair) -> None:
    page = tutorial.steps(TUTORIALS[pair.layout])
    tutorial.prepare_blank_servers(pair)
    tutorial.type_step(pair, page[0], patiently=False)
    pair.edit("[versions]\n", "[versions]\nevery_hours = 0\n")
    pair.edit("[supervise]\n", '[supervise]\nwithout = ["alerts", "backup"]\n')
    tutorial.type_step(pair, "".join(page[1:3]), patiently=False)
    day.type_and_succeed(pair, "orchestrate up")
    day.take_version(pair)
    pair.lab.run(CLIENT, "sync", check=True)


def _start(pair: InitPair) -> None:
    """The nodes remember the path of the cluster.toml that was applied, and would take the copy for a colleague's."""
    record = f"{NODE_FOLDER}/applied"
    for node in (N1, N2):
        applied = json.loads(pair.sh(node, f"cat {record}")) | {"by": author_of(load(pair.at))}
        pair.lab.run(node, f"cat >{record} && sync {record}", stdin=json.dumps(applied) + "\n", check=True)
    until(pair.is_serving, "the supervisors have started the pair", 1)
    pair.mount()


def _set_up_and_stop(pair: Cluster) -> None:
    pair.up("-q")
    assert pair.run("down").code == 0


def _with_supervisors(name, spec, pair, set_up, layout) -> Kind:
    return Kind(name, spec, partial(pair, layout), set_up, _start)


BOTH_SERVE, ONE_SERVES = (_with_supervisors(one, AS_INIT, _init_pair, _set_up_by_init, one) for one in TUTORIALS)
"""They have two spare disks each, and the client has mounted the share."""
OFFICE_BOTH_SERVE, OFFICE_ONE_SERVES = (
    _with_supervisors(f"office-{one}", OFFICE, _office_pair, _set_up_by_tutorial, one) for one in TUTORIALS
)
"""The same on Debian as it is installed, whose sudo asks for a password."""
PLAIN_SAMBA = Kind("plain-samba", stack_cluster.SPEC, partial(stack_cluster.StackCluster, used=True), _set_up_and_stop)
"""The lab's own cluster.toml: GFS2 with a share for guests, and no supervisors. It is down until a test types `up`."""
CTDB = evolve(PLAIN_SAMBA, name="ctdb", spec=evolve(stack_cluster.SPEC, ctdb=True, client=True))
"""The same with two addresses that move, and a client."""

on_pair = pytest.mark.pair
where_both_serve = on_pair(BOTH_SERVE)
where_one_serves = on_pair(ONE_SERVES)
in_both_layouts = on_pair(BOTH_SERVE, ONE_SERVES)
in_both_offices = on_pair(OFFICE_BOTH_SERVE, OFFICE_ONE_SERVES)
