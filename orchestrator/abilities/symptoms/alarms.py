"""Raises an alarm for a symptom that lasts."""

from __future__ import annotations

from collections.abc import Callable, Iterable

import anyio

from orchestrator.abilities.symptoms.read import find_symptoms
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.supervisor.listeners.protocols import WithoutCounts
from states.abilities.symptoms.problems import alarming_symptoms
from states.model.problem import Problem
from states.watch.cluster_snapshot import ClusterSnapshot

ASK_SECONDS, CONFIRM_SECONDS = 120.0, 20.0


class SymptomAlarms(WithoutCounts):
    """`clock`: seconds since the epoch. `standing`: the alarms of an earlier supervisor."""

    def __init__(self, remote: NodeScriptRunner, clock: Callable[[], float], standing: Iterable[Problem] = ()) -> None:
        self._remote, self._clock = remote, clock
        self._alarms = self._seen = alarming_symptoms(standing)
        self._snapshot: ClusterSnapshot | None = None

    @property
    def alarms(self) -> tuple[Problem, ...]:
        """See ListenerWithAlarms."""
        return () if self._is_left_alone else self._alarms

    @property
    def _is_left_alone(self) -> bool:
        return self._remote.config.supervise.policy == "off" or bool(self._snapshot and self._snapshot.maintenance)

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """See SnapshotListener."""
        self._snapshot = snapshot

    async def run(self) -> None:
        """See SnapshotListener. A symptom counts when it is seen for the second time in a row."""
        while True:
            await anyio.sleep(CONFIRM_SECONDS if self._seen else ASK_SECONDS)
            now = self._snapshot
            if now is None or self._is_left_alone or now.repairing or any(holder for _, holder in now.leases):
                continue
            before = {one.key for one in self._seen}
            self._seen = alarming_symptoms(await find_symptoms(self._remote, now.facts, self._clock(), notes=False))
            self._alarms = tuple(one for one in self._seen if one.key in before)
