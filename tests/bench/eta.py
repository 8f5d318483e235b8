"""How far off the ETA of a resync is: each one told, beside the time it then took. Real kernels; halfway the rate is
made half."""

from __future__ import annotations

import anyio
from attrs import define, field

from orchestrator.cli.common import wall_clock
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.supervisor.observe.observer import Observer
from states.model.state_enums import Direction
from states.watch.cluster_snapshot import ClusterSnapshot
from tests.lab.cluster import N2, Cluster
from tests.lab.saved import on

RATES = ("8M", "4M")
"""Bytes a second, before and after half of it is copied. DRBD's own word for a fixed rate; see drbdsetup(8)."""
SOON = 1.0
"""Seconds before the end that no ETA is asked for: nobody reads it any more."""


@define
class Told:
    """What `orchestrate watch` would have shown: when, so many seconds were left, and so many percent done."""

    etas: list[tuple[float, float, float]] = field(factory=list)
    ended: float | None = None
    half: anyio.Event = field(factory=anyio.Event)
    over: anyio.Event = field(factory=anyio.Event)

    def tell(self, snapshot: ClusterSnapshot) -> None:
        """See Observer.run."""
        now = anyio.current_time()
        progress = dict(snapshot.progress).get("r0")
        if progress is None:
            if self.etas and self.ended is None:
                self.ended = now
                self.half.set()
                self.over.set()
            return
        if progress.eta is not None:
            self.etas.append((now, progress.eta, progress.percent))
        if progress.percent >= 50:
            self.half.set()

    def errors(self) -> list[float]:
        """Each ETA's error as a share of what was then left, from the change on: none before it can foresee that."""
        left = [(eta, (self.ended or at) - at) for at, eta, percent in self.etas if percent >= 50]
        return [abs(eta - true) / true for eta, true in left if true > SOON]


def rate(nodes: Cluster, value: str) -> None:
    """From now on it copies so much a second."""
    nodes.sh(N2, f"drbdsetup disk-options 1 --c-plan-ahead 0 --resync-rate {value}")


async def _watched(nodes: Cluster, remote: NodeScriptRunner) -> Told:
    told = Told()
    observer = Observer(remote, remote.config.build_goal(Direction.UP), wall_clock)
    async with anyio.create_task_group() as group:
        group.start_soon(observer.run, told.tell)
        await anyio.to_thread.run_sync(nodes.sh, N2, "drbdadm secondary r0; drbdadm invalidate r0")
        with anyio.fail_after(180):
            await told.half.wait()
            await anyio.to_thread.run_sync(rate, nodes, RATES[1])
            await told.over.wait()
        group.cancel_scope.cancel()
    return told


def eta_errors(nodes: Cluster) -> list[float]:
    """Copy a side anew, of a pair that is up. How far off each ETA was, as a share, from when the rate was halved."""
    rate(nodes, RATES[0])
    return on(nodes, lambda remote: _watched(nodes, remote)).errors()
