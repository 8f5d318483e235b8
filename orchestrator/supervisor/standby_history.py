"""The history of a supervisor that does not lead. It reads the leader's records for its page, and writes none.

A leader that dies with its node cannot record the outage that follows. So this supervisor keeps what it has last seen.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable
from typing import Any

import anyio
from attrs import define, field

from orchestrator.config import Config
from orchestrator.run.history import NodeHistoryError, read_history_on_node, read_sign_of_life_on_node
from orchestrator.supervisor.listeners.recent_history import RecentHistory
from orchestrator.supervisor.observe.condition_tracker import ConditionTracker
from orchestrator.transport import Transport
from states.history.periods import BRIDGE_SECONDS
from states.history.records import SIGN_ON_NODE_SECONDS, Condition, HistoryRecord, SignOfLife
from states.model.problem import Severity
from states.watch.cluster_snapshot import ClusterSnapshot

READ_SECONDS = 20.0
"""Between two readings of a node's copy."""
AFTER_NEWS_SECONDS, AT_REST_SECONDS = 60.0, 300.0
"""After an event, the records are read regularly for AFTER_NEWS_SECONDS. Otherwise they are read every AT_REST_SECONDS.
In between, only the leader's sign of life is read, which needs no process on the node."""
KEPT_CONDITIONS = 50


@define(eq=False)
class StandbyHistory:
    """Reads the leader's history from the nodes, and keeps the conditions that this supervisor has last seen. `clock`:
    seconds since the epoch. `log`: a structlog logger. `host`: this machine."""

    config: Config
    transport: Transport
    clock: Callable[[], float]
    log: Any
    host: str
    recent: RecentHistory = field(factory=RecentHistory)
    _snapshot: ClusterSnapshot | None = None
    _first_snapshot: anyio.Event = field(factory=anyio.Event)
    _leader_hosts: frozenset[str] = frozenset()
    _seen: deque[Condition] = field(factory=lambda: deque(maxlen=KEPT_CONDITIONS))
    _news_at: float = -math.inf
    _tracker: ConditionTracker = field(init=False)

    def __attrs_post_init__(self) -> None:
        self._tracker = ConditionTracker(self.config, f"{self.host} {self.clock():.3f} standby")

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """Note the new conditions and the leader's hosts from a snapshot. See SnapshotListener."""
        before, self._snapshot = self._snapshot, snapshot
        self._first_snapshot.set()
        new = self._tracker.new_conditions(snapshot, self.clock())
        self._seen += new
        if new or before is None or before.moves[-1:] != snapshot.moves[-1:] or before.leases != snapshot.leases:
            self._news_at = anyio.current_time()
        hosts = frozenset(one.host for one in snapshot.facts.leaders)
        self._leader_hosts = hosts or self._leader_hosts

    def records_since_leader_was_lost(self) -> tuple[HistoryRecord, ...]:
        """Return the records of a watch from the moment at which the leader's node fell silent until now. There are
        none if that node answers."""
        now, silent = self.clock(), self._snapshot.silent if self._snapshot is not None else ()
        lost = [at for node, at in silent if node in self._leader_hosts and now - at <= BRIDGE_SECONDS]
        found = [one for one in self._seen if lost and one.at >= min(lost) - SIGN_ON_NODE_SECONDS]
        return (*found, SignOfLife(now, self._tracker.watch, ended=True)) if found else ()

    async def run(self) -> None:
        """Keep reading each node's copy of the history, from the first snapshot on. See SnapshotListener."""
        await self._first_snapshot.wait()
        async with anyio.create_task_group() as group:
            for node in self.config.storage_nodes:
                group.start_soon(self._read_copy_forever, node)

    def _is_at_rest(self, now: float) -> bool:
        """Whether nothing has happened lately, and the last recorded condition has no critical alarm. This supervisor
        probes less often than the leader, so it may see neither the start nor the end of an alarm."""
        conditions = (one for one in self.recent.records if isinstance(one, Condition))
        last = max(conditions, key=lambda one: one.at, default=None)
        is_critical = last is not None and Severity.CRITICAL.value in last.severities
        return now - self._news_at > AFTER_NEWS_SECONDS and not is_critical

    async def _read_copy_forever(self, node: str) -> None:
        known = failing = False
        name, read_at = self.config.cluster.name, -math.inf
        while True:
            if self._snapshot is None or not self._snapshot.facts.node(node).reachable:
                known = False
            else:
                now = anyio.current_time()
                try:
                    if known and now - read_at < AT_REST_SECONDS and self._is_at_rest(now):
                        found = await read_sign_of_life_on_node(self.transport, node, name)
                    else:
                        found, read_at = await read_history_on_node(self.transport, node, name, recent=known), now
                except NodeHistoryError as error:
                    if not failing:
                        self.log.info("history_not_read", node=node, seen=str(error))
                    known, failing = False, True
                else:
                    self.recent.add_records(found, self.clock())
                    known, failing = True, False
            await anyio.sleep(READ_SECONDS)
