"""The set-up that `test_drama.py` shares with other tests."""

from __future__ import annotations

from pathlib import Path

from attrs import define, field

from fixtures.lab.config import _fence
from tests.lab.cluster import N1, N2, Said
from tests.lab.stack_cluster import SPEC, StackCluster

UNFENCED = {
    'name = "NASCluster"\n': 'name = "NASCluster"\naccept_no_fencing = true\n',
    **{_fence(node): "" for node in SPEC.plan()},
}
"""The lab's cluster.toml without fencing; corosync is on the replication network, as it always is."""
ONE_AGENT = {node.name: {text: new for text, new in UNFENCED.items() if text != _fence(node)} for node in SPEC.plan()}
"""The same, but that node's power switch is known: one agent is no fencing, it serves `orchestrate fence` and a
recovery."""
LONG = 900.0
"""Seconds one recovery may take: everything is read twice, and two nodes' stacks are stopped and started."""


@define
class Files:
    """What each side has, by its own doing: name to checksum. Written through SMB, as people do."""

    nodes: StackCluster
    of: dict[str, dict[str, str]] = field(factory=lambda: {N1: {}, N2: {}})
    common: dict[str, str] = field(factory=dict)
    seed: int = 0
    victim: str = N2

    @property
    def survivor(self) -> str:
        """The other."""
        return N1 if self.victim == N2 else N2

    @property
    def of_the_victim(self) -> dict[str, str]:
        """What it has made or changed since they parted."""
        return {name: sum_ for name, sum_ in self.of[self.victim].items() if self.common.get(name) != sum_}

    def put(self, node: str, *names: str, size: int = 200_000) -> None:
        """Through the node's own smbd."""
        for name in names:
            self.seed += 1
            self.of[node][name] = self.nodes.put(node, name, self.seed, size)

    def delete(self, node: str, name: str) -> None:
        """The same way."""
        self.nodes.smb(node, f"del {name}")
        assert name not in self.listed(node)
        del self.of[node][name]

    def listed(self, node: str) -> set[str]:
        """What the node's share shows."""
        return {line.split()[0] for line in self.nodes.smb(node, "ls").splitlines() if " A " in line or " N " in line}

    def assert_there(self, node: str, side: str) -> None:
        """The node serves just what that side had."""
        assert self.listed(node) == set(self.of[side])
        for name, sum_ in self.of[side].items():
            assert self.nodes.get(node, name) == sum_, (node, name)


def recover(nodes: StackCluster, archives: Path, *words: str) -> Said:
    return nodes.run("recover-splitbrain", "r0", "--archive", str(archives), *words, timeout=LONG)
