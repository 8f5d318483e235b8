"""Raises an alarm while a node would boot a kernel without its DRBD."""

from __future__ import annotations

from collections.abc import Iterable

import anyio

from orchestrator.node.next_kernel import fetch_next_kernels
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.supervisor.listeners.protocols import WithoutCounts
from states.health.next_kernel import NEXT_KERNEL, next_kernel_finding
from states.model.fast_evolve import evolve
from states.model.problem import Problem
from states.watch.cluster_snapshot import ClusterSnapshot

CONFIRM_SECONDS = 120.0
"""Seconds for which a finding has to last, because a package manager builds the module after it unpacks the kernel."""


class NextKernelAlarms(WithoutCounts):
    """A listener with the alarm `next-kernel`. `standing`: the alarms of an earlier supervisor. Ours among them stay
    until their node has answered."""

    def __init__(self, remote: NodeScriptRunner, standing: Iterable[Problem] = ()) -> None:
        self._remote = remote
        self._alarms = {one.about: one for one in standing if one.kind == NEXT_KERNEL}
        self._found_at: dict[str, float] = {}
        self._snapshot: ClusterSnapshot | None = None
        self._has_snapshot = anyio.Event()

    @property
    def alarms(self) -> tuple[Problem, ...]:
        """See ListenerWithAlarms."""
        return tuple(one for node, one in self._alarms.items() if node in self._remote.config.node)

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """See SnapshotListener."""
        self._snapshot = snapshot
        self._has_snapshot.set()

    async def run(self) -> None:
        """See SnapshotListener."""
        section = self._remote.config.supervise
        await self._has_snapshot.wait()
        while self._snapshot is not None and section.policy != "off":
            await self._ask_nodes(node.name for node in self._snapshot.facts.nodes if node.reachable)
            await anyio.sleep(min(section.look_every, CONFIRM_SECONDS) if self._found_at else section.look_every)

    async def _ask_nodes(self, nodes: Iterable[str]) -> None:
        for kernel in await fetch_next_kernels(self._remote, nodes):
            node, found, now = kernel.node, next_kernel_finding(kernel), anyio.current_time()
            if found is None:
                self._alarms.pop(node, None)
                self._found_at.pop(node, None)
            elif now - self._found_at.setdefault(node, now) >= CONFIRM_SECONDS:
                self._alarms[node] = evolve(found, what=f"{node}: {found.what}")
