"""Lets a supervisor keep the standby's accounts current, and raise an alarm if it cannot."""

from __future__ import annotations

from collections.abc import Collection, Iterable

import anyio

from orchestrator.file_server.users.node_calls import AccountNodes
from orchestrator.file_server.users.spread import compare_accounts, reachable_storage_nodes
from orchestrator.supervisor.listeners.protocols import WithoutCounts
from states.file_server.users.problems import ACCOUNT_CONFLICT, ACCOUNTS_BEHIND, ACCOUNTS_EXPORTED, account_problems
from states.model.problem import Problem
from states.watch.cluster_snapshot import ClusterSnapshot

CONFIRM_SECONDS = 20.0
"""A difference has to be seen twice, because `orchestrate user` may be at work, or a node may just be failing."""


class AccountAlarms(WithoutCounts):
    """A listener. `standing`: the alarms of an earlier supervisor. Ours among them stay until their node is compared."""

    def __init__(self, nodes: AccountNodes, standing: Iterable[Problem] = ()) -> None:
        self._nodes = nodes
        ours = (ACCOUNT_CONFLICT, ACCOUNTS_BEHIND, ACCOUNTS_EXPORTED) if nodes.config.server_name else ()
        self._alarms = tuple(one for one in standing if one.kind in ours and one.about in nodes.config.node)
        self._unconfirmed: set[str] = set()
        self._reachable: list[str] = []
        self._in_maintenance: frozenset[str] = frozenset()
        self._changed = anyio.Event()

    @property
    def alarms(self) -> tuple[Problem, ...]:
        """See ListenerWithAlarms."""
        return self._alarms

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """See SnapshotListener. A node that is back is compared soon."""
        reachable = reachable_storage_nodes(self._nodes, snapshot.facts)
        if set(reachable) - set(self._reachable):
            self._changed.set()
        self._reachable, self._in_maintenance = reachable, snapshot.maintenance

    async def run(self) -> None:
        """See SnapshotListener."""
        section = self._nodes.config.supervise
        while self._nodes.config.server_name and section.policy != "off":
            with anyio.move_on_after(CONFIRM_SECONDS if self._unconfirmed else section.look_every):
                await self._changed.wait()
                await anyio.sleep(CONFIRM_SECONDS)  # a supervisor that has just begun to lead may have to take over
            self._changed = anyio.Event()
            await self.compare_nodes(self._reachable, self._in_maintenance)

    async def compare_nodes(self, names: Collection[str], in_maintenance: Collection[str]) -> None:
        """Compare once, and repair where that is allowed."""
        section = self._nodes.config.supervise
        repairs = section.layers.get("users", section.policy) == "repair"
        repair = [node for node in names if repairs and node not in in_maintenance]
        found = await compare_accounts(self._nodes, names, repair)
        problems = [problem for one in found for problem in account_problems(one)]
        seen_before = self._unconfirmed | {one.key for one in self._alarms}
        not_compared = (one for one in self._alarms if all(one.about != each.node for each in found))
        self._alarms = (*not_compared, *(one for one in problems if one.key in seen_before))
        self._unconfirmed = {one.key for one in problems} - seen_before
