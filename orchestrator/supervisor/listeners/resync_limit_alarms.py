"""Names the limit of a resync that takes long, or that stands still."""

from __future__ import annotations

import math

import anyio
from attrs import define, field

from orchestrator.node.resync_readings import measure_resync_limits, running_resyncs
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.supervisor.listeners.protocols import WithoutCounts
from states.model.fast_evolve import evolve
from states.model.problem import Problem
from states.watch.cluster_snapshot import ClusterSnapshot
from states.watch.resync_limit import LimitKind, ResyncLimit

MEASURE_SECONDS = 30.0
"""Seconds before the first measurement of a resync, and between two."""
SLOW_SECONDS = 600.0
"""A resync that needs longer than this to end is slow."""


@define(eq=False)
class ResyncLimitAlarms(WithoutCounts):
    """A listener with the alarm `resync-slow`. A limit counts if two measurements in a row have found it."""

    remote: NodeScriptRunner
    _alarms: dict[str, Problem] = field(factory=dict)
    _last: dict[str, LimitKind] = field(factory=dict)
    _snapshot: ClusterSnapshot | None = None

    @property
    def alarms(self) -> tuple[Problem, ...]:
        """See ListenerWithAlarms."""
        return tuple(self._alarms.values())

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """See SnapshotListener."""
        self._snapshot = snapshot
        if self._last:
            copied = {name for name, *_ in running_resyncs(snapshot.facts)}
            self._last = {name: kind for name, kind in self._last.items() if name in copied}
            self._alarms = {name: alarm for name, alarm in self._alarms.items() if name in copied}

    async def run(self) -> None:
        """See SnapshotListener."""
        while True:
            await anyio.sleep(MEASURE_SECONDS)
            if self._snapshot is not None and not self._snapshot.maintenance:
                for limit in await measure_resync_limits(self.remote, self._snapshot.facts):
                    self._take(limit)

    def _take(self, limit: ResyncLimit) -> None:
        name, section = limit.resource, self.remote.config.supervise
        before, self._last[name] = self._last.get(name), limit.kind
        if before is not limit.kind or section.resources.get(name, section.policy) == "off":
            return
        if name in self._alarms or (math.inf if limit.seconds_left is None else limit.seconds_left) > SLOW_SECONDS:
            self._alarms[name] = evolve(limit.problem, what=f"{name}: {limit.what}")
