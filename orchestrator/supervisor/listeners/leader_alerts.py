"""Sends the alerts of a pair with `on_nodes`, where the lead passes from one supervisor to another.

The new leader takes the lock. The old one finds that out, finishes the message that is on its way, and stores its list
of alarms on the nodes, marked as the last. Only then does the new one read that list and send. No timing of an alarm
can make both send it.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

import anyio
from attrs import define, field

from orchestrator.supervisor.listeners.alerts import COUNTERS, AlertListener, was_handed_over
from orchestrator.supervisor.listeners.shared_alert_state import SharedAlertState
from states.model.problem import Problem
from states.watch.cluster_snapshot import ClusterSnapshot

LOCK_SECONDS = 30.0
"""After which alerts are sent without the lock. No node may answer, and people have to be told that."""
LAST_MESSAGE_SECONDS = 10.0
"""For the message that is on its way when the lead is lost. If it takes longer, the next leader sends it again."""
LAST_STORE_SECONDS = 5.0
"""For the last list to reach every node. One node is enough for the next leader."""
HAND_OVER_SECONDS = 30.0
"""For which a new leader waits for the old one's last list. That one may have died just then."""
BUSY_NODES_SECONDS = 15.0
"""For which a new leader waits for the first list, while a node can be reached."""
POLL_SECONDS = 0.5


@define(eq=False)
class LeaderAlerts:
    """A listener that sends alerts while this supervisor leads. `create`: makes the sender from the file of `shared`.
    `replaces_leader`: the lead is taken from a supervisor that runs."""

    shared: SharedAlertState
    create: Callable[[], AlertListener]
    replaces_leader: bool
    _sender: AlertListener | None = None
    _snapshot: ClusterSnapshot | None = None
    _leads: anyio.Event = field(factory=anyio.Event)
    _sending: anyio.CancelScope = field(factory=anyio.CancelScope)
    _stopped: anyio.Event = field(factory=anyio.Event)

    @property
    def alarms(self) -> tuple[Problem, ...]:
        """See ListenerWithAlarms."""
        return self._sender.alarms if self._sender is not None else ()

    @property
    def counts(self) -> Mapping[str, int]:
        """See ListenerWithAlarms."""
        return self._sender.counts if self._sender is not None else dict.fromkeys(COUNTERS, 0)

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """See SnapshotListener."""
        self._snapshot = snapshot
        if snapshot.followed:
            self._leads.set()
        if self._sender is not None:
            self._sender.on_snapshot(snapshot)

    async def run(self) -> None:
        """See SnapshotListener."""
        if self._sender is None:
            await self._fetch_last_list()
            self._sender = self.create()
            self._sender.saved = self.shared.note_change
        if self._snapshot is not None:
            self._sender.on_snapshot(self._snapshot)
        async with anyio.create_task_group() as group:
            group.start_soon(self.shared.keep_nodes_current)
            with anyio.CancelScope() as self._sending:
                await self._sender.run()
            self._sender.save_for_next_leader()
            self._stopped.set()

    async def hand_over(self) -> None:
        """See ListenerThatHandsOver."""
        if self._sender is None:
            return
        with anyio.move_on_after(LAST_MESSAGE_SECONDS):
            await self._sender.stop_delivering()
        self._sending.cancel()
        with anyio.move_on_after(LAST_STORE_SECONDS):
            await self._stopped.wait()
            await self.shared.wait_until_stored()

    async def _fetch_last_list(self) -> None:
        with anyio.move_on_after(LOCK_SECONDS):
            await self._leads.wait()
        until = anyio.current_time() + (HAND_OVER_SECONDS if self.replaces_leader else 0.0)
        until_first = anyio.current_time() + BUSY_NODES_SECONDS
        while True:
            nodes = self._snapshot.facts.nodes if self._snapshot is not None else ()
            silent = frozenset(node.name for node in nodes if not node.reachable)
            await self.shared.fetch(silent)
            now = anyio.current_time()
            has_list = self.shared.has_read_a_node or silent.issuperset(self.shared.nodes) or now >= until_first
            if has_list and (now >= until or was_handed_over(self.shared.file)):
                return
            await anyio.sleep(POLL_SECONDS)  # a node announces no change of this file
