"""A supervisor of a pair with `on_nodes` while another one leads: it watches, shows the page, and waits for its turn."""

from __future__ import annotations

import math
from collections.abc import Callable

import anyio
from attrs import define, evolve, field, frozen

from orchestrator.config.digest import config_digest
from orchestrator.node.follow.follower_messages import StreamBroken
from orchestrator.node.follow.node_follower import NO_HOLDER
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.supervisor.observe.observer import Observer
from orchestrator.supervisor.standby_history import StandbyHistory
from orchestrator.supervisor.supervisor import snapshot_with_alarms
from states.history.records import HistoryRecord
from states.model.generation_identifiers import Identifiers
from states.watch.cluster_snapshot import ClusterSnapshot
from states.watch.leadership import (
    LEAVING_UNSEEN,
    is_lead_free,
    is_leader_only_late,
    leader_to_replace,
    rank_of_host,
)

STEADY_SECONDS = 3.0
"""For which a supervisor has to be the better one before it takes the lead. A move passes through other roles."""
LATE_LEADER_SECONDS = 20.0
"""For which a leader that runs may be late with its lock, as long as nothing is wrong with the pair."""


@frozen
class LeadBeginning:
    """How a supervisor begins to lead. `replaces`: the holder whose locks it takes. `silent`: nodes that do not answer,
    and why. `seen_as_standby`: records of what has happened since the last leader was lost. `newest`: the generations
    that it has seen while it stood by, which its journal lacks."""

    replaces: str = NO_HOLDER
    silent: dict[str, StreamBroken] = field(factory=dict)
    seen_as_standby: tuple[HistoryRecord, ...] = ()
    newest: tuple[tuple[str, str, Identifiers], ...] = ()


@define(eq=False)
class LeadWaiter:
    """Watches the cluster as a standby until this supervisor may lead. `host`: this machine's name. `show`: gets each
    snapshot, with the alarms that the leader would raise."""

    remote: NodeScriptRunner
    host: str
    show: Callable[[ClusterSnapshot], None]
    history: StandbyHistory
    snapshot: ClusterSnapshot | None = None
    _news: anyio.Event = field(factory=anyio.Event)

    async def wait_for_turn(self, observer: Observer) -> LeadBeginning:
        """Return when no supervisor leads, or when this one has a better place than the one that does."""

        def take(snapshot: ClusterSnapshot) -> None:
            self.snapshot = snapshot
            self._news.set()
            self.history.on_snapshot(snapshot)
            hosts = " and ".join(sorted(one.host for one in snapshot.facts.leaders))
            leader = f"the supervisor on {hosts}" if hosts else "no supervisor"
            alarmed = snapshot_with_alarms(self.remote.config, snapshot, observer.ledger)
            self.show(evolve(alarmed, doing=f"{leader} is in charge, and this one stands by"))

        async with anyio.create_task_group() as group:
            group.start_soon(observer.run, take)
            group.start_soon(self.history.run)
            turn = await self._wait_until_turn_lasts()
            group.cancel_scope.cancel()
        return evolve(turn, seen_as_standby=self.history.records_since_leader_was_lost(), newest=observer.ledger.newest)

    async def _wait_until_turn_lasts(self) -> LeadBeginning:
        digest, before, since, due = config_digest(self.remote.config), None, math.inf, math.inf
        while True:
            with anyio.move_on_at(due):
                await self._news.wait()
            self._news = anyio.Event()
            if self.snapshot is None:
                continue
            facts = self.snapshot.facts
            busy = any(holder for _, holder in self.snapshot.leases)
            other = None if busy else leader_to_replace(facts, self.host, digest)
            replaces = NO_HOLDER if is_lead_free(facts) else other.holder if other is not None else None
            if replaces != before:
                before, since = replaces, anyio.current_time()
            due = math.inf if replaces is None else since + self._seconds_to_wait(self.snapshot, other is None)
            if replaces is not None and anyio.current_time() >= due:
                unseen = (node for node in facts.nodes if not node.reachable)
                return LeadBeginning(
                    replaces,
                    {
                        one.name: StreamBroken(one.name, one.why, True, late=one.late, inconclusive=one.inconclusive)
                        for one in unseen
                    },
                )

    def _seconds_to_wait(self, snapshot: ClusterSnapshot, is_free: bool) -> float:
        if not is_free:
            return 0.0 if rank_of_host(snapshot.facts, self.host) == LEAVING_UNSEEN else STEADY_SECONDS
        may_wait = is_leader_only_late(snapshot.facts, self.host) and not snapshot.health.problems
        return LATE_LEADER_SECONDS if may_wait else 0.0
