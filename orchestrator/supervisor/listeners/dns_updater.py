"""Keeps a DNS name up to date: the address of a node is removed as soon as it does not serve, and added when it
serves again.

Only one attempt runs at a time, with the newest choice, so that an older update cannot overwrite a newer one on a
slow server. Failures are reported and retried, and never reach the supervisor.
"""

from __future__ import annotations

import math
from ipaddress import ip_address
from typing import Any

import anyio

from orchestrator.backoff import backoff_seconds
from orchestrator.config import Config
from orchestrator.names import (
    Address,
    AddressRecordUpdate,
    NamePublishError,
    NamePublishingBackEnd,
    client_addresses_by_node,
    our_addresses,
    sorted_addresses,
)
from orchestrator.names.create import create_back_end
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import Advice, ManualTask, ManualTaskKind
from states.watch.cluster_snapshot import ClusterSnapshot
from states.watch.dns_node_choice import (
    LoadLimits,
    PublishedNodesChoice,
    choose_moving_addresses,
    choose_nodes_to_publish,
)

NAMES_NOT_PUBLISHED = ProblemKind("names-not-published", Severity.WARNING, only_leader_knows=True)
RETRY_SECONDS = (0.5, 1.0, 2.0, 5.0, 10.0)
"""Seconds before a failed attempt is repeated. The last value is repeated. A new choice is tried at once."""
REPUBLISH_SOON_SECONDS, REPUBLISH_SECONDS = 10.0, 300.0
"""Seconds until the same records are published again, in case somebody has changed them. `REPUBLISH_SOON_SECONDS` after
a failure, because the server may have carried out an abandoned attempt after the one that followed it."""


class DnsUpdater:
    """A listener that updates a DNS name. The next snapshot includes its `alarms` and `counts`."""

    def __init__(self, config: Config, log: Any, where: NamePublishingBackEnd | None = None) -> None:
        section = config.supervise.names
        self._section = section
        self._log = log
        self._where = where if where is not None else create_back_end(config)
        self._addresses = client_addresses_by_node(config)
        self._ours, self._have_moving_addresses = our_addresses(config), bool(config.samba.addresses)
        self._wanted: frozenset[Address] = frozenset()
        self._limits = LoadLimits(section.load_high, section.load_low, section.sessions_high, section.sessions_low)
        self._snapshot: ClusterSnapshot | None = None
        self._choice: PublishedNodesChoice | None = None
        self._changed = anyio.Event()
        self._published: frozenset[Address] | None = None
        self._failures = 0
        self.alarms: tuple[Problem, ...] = ()
        self.counts = {"names_updates": 0, "names_failures": 0}

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """Choose the nodes to publish. `run` does the publishing."""
        first, self._snapshot = self._snapshot is None, snapshot
        choice = choose_nodes_to_publish(snapshot, self._limits, self._choice, keep_last=self._section.keep_last)
        if choice is None:
            if first:
                self._wake_update_loop()  # what is published can be told apart from now on
            return
        wanted = self._addresses_for(choice, snapshot)
        if self._choice is None or (choice.nodes, wanted) != (self._choice.nodes, self._wanted):
            self._log.info(
                "names", name=self._section.name, nodes=list(choice.nodes), out=dict(choice.out), but=choice.but
            )
            self._wake_update_loop()
        self._choice, self._wanted = choice, wanted

    def _wake_update_loop(self) -> None:
        self._changed.set()
        self._changed = anyio.Event()

    async def run(self) -> None:
        """See SnapshotListener."""
        while True:
            changed = self._changed
            pause = await self._try_publish()
            with anyio.move_on_after(pause):
                await changed.wait()

    async def _try_publish(self) -> float:
        """Publish the newest choice. Returns the seconds until it has to be repeated, if nothing changes."""
        try:
            if self._choice is None:
                await self._adopt_published_addresses()
                if self._choice is None:
                    return math.inf
            choice, wanted, section = self._choice, self._wanted, self._section
            await self._where.publish_records(
                AddressRecordUpdate(section.name, section.ttl, wanted, self._ours - wanted)
            )
        except NamePublishError as error:
            return self._record_failure(error)
        except Exception as error:  # noqa: BLE001 - whatever went wrong, the name is not published, and somebody has to be told
            self._log.warning("names_broken", name=self._section.name, exc_info=True)
            seen = f"the back end {self._section.backend} ended with {type(error).__name__}: {error}"
            return self._record_failure(NamePublishError(seen, "this is a bug in orchestrate: see its log"))
        return self._record_success(choice, wanted)

    async def _adopt_published_addresses(self) -> None:
        """Read the addresses that are published now. If no node serves, the last one has to stay."""
        if self._snapshot is None:
            return
        found = await self._where.read_addresses()
        if found is None:
            return
        there = tuple(node for node, addresses in self._addresses.items() if addresses & found)
        self._log.info("names_found", name=self._section.name, nodes=list(there))
        if self._choice is None:  # no snapshot has come meanwhile that decides it
            self._choice = PublishedNodesChoice(there)
            self.on_snapshot(self._snapshot)

    def _addresses_for(self, choice: PublishedNodesChoice, snapshot: ClusterSnapshot) -> frozenset[Address]:
        of_nodes = frozenset(one for node in choice.nodes for one in self._addresses.get(node, ()))
        if self._have_moving_addresses:
            return frozenset(map(ip_address, choose_moving_addresses(map(str, of_nodes), snapshot.facts, choice)))
        return of_nodes

    def _record_success(self, choice: PublishedNodesChoice, wanted: frozenset[Address]) -> float:
        if self._failures or wanted != self._published:
            self._log.info(
                "names_published",
                name=self._section.name,
                nodes=list(choice.nodes),
                after_failures=self._failures,
                addresses=[str(one) for one in sorted_addresses(wanted)],
            )
        pause = REPUBLISH_SOON_SECONDS if self._failures else REPUBLISH_SECONDS
        self._published, self._failures, self.alarms = wanted, 0, ()
        self.counts["names_updates"] += 1
        return pause

    def _record_failure(self, error: NamePublishError) -> float:
        pause = backoff_seconds(self._failures, RETRY_SECONDS)
        self._failures += 1
        self.counts["names_failures"] += 1
        remedy = error.remedy or "nothing: the supervisor tries again"
        self._log.warning(
            "names_failed",
            name=self._section.name,
            seen=str(error),
            remedy=remedy,
            failures=self._failures,
            again_in=pause,
        )
        wanted = ", ".join(self._choice.nodes if self._choice is not None else ()) or "none"
        self.alarms = (
            Problem(
                NAMES_NOT_PUBLISHED,
                self._section.name,
                f"the addresses of {self._section.name} could not be changed to {wanted}",
                str(error),
                Advice(first=ManualTask(ManualTaskKind.REPAIR_NODE if error.remedy else ManualTaskKind.WAIT, remedy)),
            ),
        )
        return pause
