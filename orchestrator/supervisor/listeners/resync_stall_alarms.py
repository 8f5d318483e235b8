"""Watches every resync, and raises an alarm if it shows the signs of one that makes no progress
(states/watch/resync_stall.py)."""

from __future__ import annotations

import anyio

from orchestrator.supervisor.listeners.protocols import WithoutCounts
from states.machines.resource import worst_pair
from states.model.goal import RunLedger
from states.model.problem import Problem
from states.watch.cluster_snapshot import ClusterSnapshot
from states.watch.resync_stall import StallTracker


class ResyncStallAlarms(WithoutCounts):
    """A listener that watches resyncs. The next snapshot includes its `alarms`."""

    def __init__(self) -> None:
        self._stalls = StallTracker()
        self.alarms: tuple[Problem, ...] = ()

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """See Listener."""
        now: float = anyio.current_time()
        pairs = [worst_pair(snapshot.facts, wanted, RunLedger()) for wanted in snapshot.goal.resources]
        self._stalls = self._stalls.with_current_symptoms(pairs, dict(snapshot.progress), now)
        said = (
            self._stalls.stuck_resync_alarm(pair, snapshot.facts, now)
            for pair in pairs
            if snapshot.maintenance.isdisjoint(pair.wanted.nodes)
        )
        self.alarms = tuple(alarm for alarm in said if alarm is not None)

    async def run(self) -> None:
        """See Listener."""
        await anyio.sleep_forever()
