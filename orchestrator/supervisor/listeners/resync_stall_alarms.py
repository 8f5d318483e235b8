"""Watches every resync, and raises an alarm if it shows the signs of one that makes no progress
(states/watch/resync_stall.py)."""

from __future__ import annotations

import anyio

from states.machines.resource import worst_pair
from states.model.alarm import Alarm
from states.model.goal import RunLedger
from states.watch.cluster_snapshot import ClusterSnapshot
from states.watch.resync_stall import StallTracker


class ResyncStallAlarms:
    """A listener that watches resyncs. The next picture includes its `alarms` and `counts`."""

    def __init__(self) -> None:
        self._stalls = StallTracker()
        self.alarms: tuple[Alarm, ...] = ()
        self.counts: dict[str, int] = {}

    def on_picture(self, picture: ClusterSnapshot) -> None:
        """See Listener."""
        now: float = anyio.current_time()
        pairs = [worst_pair(picture.facts, wanted, RunLedger()) for wanted in picture.goal.resources]
        self._stalls = self._stalls.with_current_symptoms(pairs, dict(picture.progress), now)
        said = (
            self._stalls.stuck_resync_alarm(pair, picture.facts, now)
            for pair in pairs
            if picture.maintenance.isdisjoint(pair.wanted.nodes)
        )
        self.alarms = tuple(alarm for alarm in said if alarm is not None)

    async def run(self) -> None:
        """See Listener."""
        await anyio.sleep_forever()
