"""Starts the verifies that are due, and reads the result of every verify that has ended, whoever started it.

All that it knows is in the nodes' records, so another supervisor can go on at any moment.
"""

from __future__ import annotations

import math
import time
from collections.abc import Callable
from typing import Any

import anyio
from attrs import define, evolve, field

from orchestrator.config import Config
from orchestrator.errors import OrchestrateError
from orchestrator.node.clocks import ClockReader
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.journal import Journal
from orchestrator.run.progress_listener import SilentProgressListener
from orchestrator.subjects.verify.records import VerifyResultReader, change_verify_record, read_verify_records
from orchestrator.subjects.verify.run import is_verify_running, read_and_record_result, start_online_verify
from states.machines.resource import worst_pair
from states.machines.resource_pair import Pair
from states.model.goal import RunLedger, WantedResource
from states.model.state_enums import ReplicationState
from states.model.supervisor_status import SUPERVISOR_SUFFIX
from states.model.verify_record import KnownVerifies, VerifyRecord, VerifyResult
from states.subjects.verify.rules import why_verify_cannot_run
from states.subjects.verify.schedule import VerifySchedule
from states.watch.cluster_snapshot import ClusterSnapshot


def verify_schedule_of(config: Config, pair: Pair) -> VerifySchedule:
    """Without `verify_days`, a resource is left alone if others have defined it, or if it has no checksum for that."""
    section, name = config.supervise, pair.wanted.name
    if section.verify_days is not None:
        return VerifySchedule(section.verify_days_of(name), section.verify_window)
    is_possible = name not in config.found and any("verify-alg" in dict(side.filed) for side in pair.sides)
    return VerifySchedule(section.verify_days_of(name) if is_possible else 0.0, section.verify_window, waits_first=True)


POLL_SECONDS = 10.0
"""Seconds between two turns. A turn asks the nodes only if a verify runs or is due, or after `look_every`."""
AFTER_FAILURE_SECONDS = 300.0
"""Seconds until a verify that could not be started is tried again."""


@define(eq=False)
class VerifyScheduler:
    """A snapshot listener that starts the verifies that are due, and records their results. `holder`: this process, as
    a lease names it. `clock`: seconds since the epoch. `records`: None until a node has answered."""

    remote: NodeScriptRunner
    journal: Journal
    holder: str
    clock: Callable[[], float]
    log: Any
    records: dict[str, VerifyRecord] | None = None
    _snapshot: ClusterSnapshot | None = None
    _has_snapshot: anyio.Event = field(factory=anyio.Event)
    _read_at: float = -math.inf
    _ended: set[tuple[str, float]] = field(factory=set)
    _failed: dict[str, tuple[float, str]] = field(factory=dict)
    _starting: anyio.CancelScope | None = None
    _results: VerifyResultReader = field(init=False)

    def __attrs_post_init__(self) -> None:
        self._results = VerifyResultReader(self.journal.path)

    @property
    def last_verify_results(self) -> tuple[VerifyResult, ...]:
        """See ListenerWithVerifyResults."""
        return KnownVerifies(self.records, self._results.last).last_results(self.remote.config.resource)

    def read_known_verifies(self) -> KnownVerifies:
        """Return what is known about the verifies, without asking a node. This reads the journal, because a typed
        `verify` writes its result there. Raises OSError if the journal cannot be read."""
        self._results.read_new_records()
        return KnownVerifies(self.records, self._results.last, {name: why for name, (_, why) in self._failed.items()})

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """See SnapshotListener."""
        self._snapshot = snapshot
        self._has_snapshot.set()
        if _shows_verify(snapshot):
            self._read_at = -math.inf
        if self._starting is not None and not all(node.reachable for node in snapshot.facts.nodes):
            self._starting.cancel()  # a take-over would wait for our lease

    async def run(self) -> None:
        """See SnapshotListener."""
        await self._has_snapshot.wait()
        while self._snapshot is not None:
            await self._take_turn(self._snapshot)
            await anyio.sleep(POLL_SECONDS)

    async def _take_turn(self, snapshot: ClusterSnapshot) -> None:
        nodes = tuple(name for name in self.remote.config.storage_nodes if snapshot.facts.node(name).reachable)
        running = any(one.running_on for one in (self.records or {}).values())
        stale = anyio.current_time() - self._read_at >= self.remote.config.supervise.look_every
        if running or stale or self._next_to_start(snapshot) is not None:
            found = await read_verify_records(self.remote, nodes)
            if found is None:
                return
            self.records, self._read_at = found, anyio.current_time()
            for wanted in snapshot.goal.resources:
                try:
                    await self._update_record(snapshot, wanted, found[wanted.name], nodes)
                except OrchestrateError as error:
                    self.log.warning("verify_not_recorded", resource=wanted.name, seen=str(error))
            if (due := self._next_to_start(self._snapshot or snapshot)) is not None:
                clocks = ClockReader.at(self.clock(), self.remote, snapshot.facts)
                if not await clocks.are_dates_spoilt():
                    await self._start(snapshot, due)

    async def _update_record(
        self, snapshot: ClusterSnapshot, wanted: WantedResource, record: VerifyRecord, nodes: tuple[str, ...]
    ) -> None:
        """Note when the schedule began, and what a verify has found that has ended."""
        name, node, now = wanted.name, record.running_on, self.clock()
        if self._schedule(snapshot, wanted).days and not record.since:
            await change_verify_record(self.remote, nodes, name, lambda old: evolve(old, since=now))
        elif node and node not in wanted.nodes:  # that node was replaced
            await change_verify_record(self.remote, nodes, name, lambda old: evolve(old, running_on=""))
        elif node not in nodes or await is_verify_running(self.remote, name, node):
            return
        elif (name, record.started) not in self._ended:  # an `orchestrate verify` that waits for it records it first
            self._ended.add((name, record.started))
            return
        else:
            self._ended.remove((name, record.started))
            found = await read_and_record_result(self.remote, self.journal, wanted, node, 0.0, "supervise", self.clock)
            self.log.info("verify_ended", resource=name, complete=found.compared.finished, blocks=found.compared.blocks)
        self.records = await read_verify_records(self.remote, nodes) or self.records

    def _schedule(self, snapshot: ClusterSnapshot, wanted: WantedResource) -> VerifySchedule:
        return verify_schedule_of(self.remote.config, worst_pair(snapshot.facts, wanted, RunLedger()))

    def _next_to_start(self, snapshot: ClusterSnapshot) -> WantedResource | None:
        """Return the resource to verify now, if any. Only one verify runs at a time, because resources share disks and
        cables."""
        records, now = self.records, self.clock()
        if records is None or any(one.running_on for one in records.values()) or _shows_verify(snapshot):
            return None
        if snapshot.doing or snapshot.maintenance or not all(node.reachable for node in snapshot.facts.nodes):
            return None
        local = time.localtime(now)
        due = (
            wanted
            for wanted in snapshot.goal.resources
            if self._schedule(snapshot, wanted).is_due(records[wanted.name], now, 60 * local.tm_hour + local.tm_min)
            and anyio.current_time() >= self._failed.get(wanted.name, (-math.inf, ""))[0] + AFTER_FAILURE_SECONDS
            and why_verify_cannot_run(worst_pair(snapshot.facts, wanted, RunLedger())) is None
        )
        return min(due, key=lambda wanted: records[wanted.name].started, default=None)

    async def _start(self, snapshot: ClusterSnapshot, wanted: WantedResource) -> None:
        # not the name that repairs use, so that the lease keeps the two apart
        holder, run_id = f"{self.holder}-verify{SUPERVISOR_SUFFIX}", f"{int(self.clock() * 1000):x}-verify"
        goal, watch = evolve(snapshot.goal, unasked=True), SilentProgressListener()
        try:
            with anyio.CancelScope() as self._starting:
                side = await start_online_verify(
                    self.remote, self.journal, goal, wanted, holder, run_id, watch, self.clock
                )
                self.log.info("verify_started", resource=wanted.name, node=side.node)
                self._failed.pop(wanted.name, None)
        except OrchestrateError as error:
            self.log.warning("verify_not_started", resource=wanted.name, seen=str(error))
            self._failed[wanted.name] = anyio.current_time(), " ".join(str(error).split())
        finally:
            self._starting, self._read_at = None, -math.inf


def _shows_verify(snapshot: ClusterSnapshot) -> bool:
    return any(
        one.replication in (ReplicationState.VERIFY_S, ReplicationState.VERIFY_T)
        for node in snapshot.facts.nodes
        for _, side in node.sides
        for one in side.each
    )
