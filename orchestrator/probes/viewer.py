"""The probes for somebody who watches a cluster without being its leading supervisor."""

from __future__ import annotations

import math
from collections.abc import Callable

import anyio
from attrs import define, evolve, field

from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.probes.all_probes import alarms_among, ask_probes, gaps_among
from orchestrator.probes.probe import Question
from states.model.problem import Problem, Severity
from states.watch.cluster_snapshot import ClusterSnapshot

ASK_SECONDS, CRITICAL_ASK_SECONDS = 120.0, 20.0
"""The second one: while a critical alarm stands, because the owner then waits for it to end."""
VIEWER_SECONDS = 2.0
"""Between two looks at whether somebody watches."""
LIMIT_SECONDS = 15.0


@define(eq=False)
class ViewerProbes:
    """A listener that asks the probes as `status` does, while `is_viewed`. `show` gets each snapshot with the probes'
    alarms and gaps. `clock`: seconds since the epoch. `complete`: show nothing before the probes have answered.
    `report_failure`: gets the error of a probe, which otherwise ends `run`."""

    remote: NodeScriptRunner
    clock: Callable[[], float]
    show: Callable[[ClusterSnapshot], None]
    is_viewed: Callable[[], bool] = lambda: True
    complete: bool = False
    report_failure: Callable[[Exception], None] | None = None
    _probed: tuple[Problem, ...] = ()
    _asked_at: float = -math.inf
    _snapshot: ClusterSnapshot | None = None
    _has_snapshot: anyio.Event = field(factory=anyio.Event)

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """See SnapshotListener."""
        self._snapshot = snapshot
        self._has_snapshot.set()
        if not self.complete or self._asked_at > -math.inf:
            alarms = alarms_among(self._probed, self.remote.config, snapshot.facts) if self._probed else ()
            alarms += gaps_among(self._probed)
            self.show(evolve(snapshot, alarms=(*snapshot.alarms, *alarms)) if alarms else snapshot)

    async def run(self) -> None:
        """Ask the probes again and again while somebody watches. An answer that is not renewed is forgotten. See
        SnapshotListener."""
        await self._has_snapshot.wait()
        while self._snapshot is not None:
            is_critical = any(one.severity is Severity.CRITICAL for one in self._probed)
            pause = CRITICAL_ASK_SECONDS if is_critical else ASK_SECONDS
            if anyio.current_time() >= self._asked_at + pause and self.is_viewed():
                self._probed = await self._ask(self._snapshot)
                self._asked_at = anyio.current_time()
                self.on_snapshot(self._snapshot)
            elif anyio.current_time() >= self._asked_at + ASK_SECONDS and self._probed:
                self._probed = ()
                self.on_snapshot(self._snapshot)
            await anyio.sleep(VIEWER_SECONDS)

    async def _ask(self, snapshot: ClusterSnapshot) -> tuple[Problem, ...]:
        try:
            return await ask_probes(Question(self.remote, snapshot.facts, self.clock()), LIMIT_SECONDS)
        except Exception as error:
            if self.report_failure is None:
                raise
            self.report_failure(error)
            return ()
