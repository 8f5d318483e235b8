"""Records a cluster's history beside the journal, and keeps the copies on the nodes the same as its own."""

from __future__ import annotations

import math
import socket
from collections.abc import Callable, Iterable
from typing import Any

import anyio
from anyio import to_thread
from attrs import define, field

from orchestrator.config import Config
from orchestrator.run.history import (
    NodeHistoryError,
    append_history,
    append_history_on_node,
    as_stored,
    flush_history,
    read_history,
    read_history_on_node,
    write_sign_of_life,
    write_sign_of_life_on_node,
)
from orchestrator.run.journal import Journal, Record
from orchestrator.subjects.service.supervise import seconds_since_starts, unseen_pauses
from orchestrator.supervisor.listeners.recent_history import RecentHistory
from orchestrator.supervisor.observe.condition_tracker import ConditionTracker, link_timeout_seconds
from orchestrator.transport import Transport
from states.history.periods import start_of_open_outage
from states.history.records import (
    SIGN_ON_NODE_SECONDS,
    Condition,
    Deed,
    DeedKind,
    HistoryRecord,
    Pause,
    SignOfLife,
    deed_from_supervisor_journal,
)
from states.model.step_kinds import Action
from states.planning.repair.plan import REPAIR
from states.watch.cluster_condition import fences_of, pauses_of
from states.watch.cluster_snapshot import ClusterSnapshot

SIGN_SECONDS = 20.0
"""Between two signs of life of a supervisor that has a machine of its own."""
PAUSED_SECONDS = 15.0
"""If a sign of life is so late, this process was stopped or the clock was set. A new watch begins then."""
GATHER_SECONDS = 0.5
"""For which records are gathered before they are sent to a node."""
LEAVE_TO_REPAIR_SECONDS = 15.0
"""For which records are held back during a repair, because clients wait for the nodes then."""
LAST_WORDS_SECONDS = 0.2
"""For telling the nodes that the watch has ended. A supervisor ends within a second."""


@define(eq=False)
class NodeCopy:
    """What is known of the copy on one node. `missing`: records that it lacks; None until it has been read."""

    missing: list[HistoryRecord] | None = None
    news: anyio.Event = field(factory=anyio.Event)
    changed: bool = False
    failing: bool = False


@define(eq=False)
class HistoryRecorder:
    """A listener. `clock`: seconds since the epoch. `log`: a structlog logger. `host`: this machine.
    `seen_as_standby`: what this supervisor saw before it began to lead."""

    config: Config
    journal: Journal
    transport: Transport
    clock: Callable[[], float]
    log: Any
    recent: RecentHistory = field(factory=RecentHistory)
    host: str = field(factory=socket.gethostname)
    seen_as_standby: tuple[HistoryRecord, ...] = ()
    outage_since: float | None = field(default=None, init=False)
    """When the outage began in which the last supervisor of this journal has just ended, if it has."""
    _snapshot: ClusterSnapshot | None = None
    _tracker: ConditionTracker | None = None
    _signed: float = -math.inf
    _own_node: str = ""
    _unwritable: bool = False
    _recorded_keys: set[str] = field(factory=set)
    _repair_ended: anyio.Event = field(factory=anyio.Event)
    _first_snapshot: anyio.Event = field(factory=anyio.Event)
    _copies: dict[str, NodeCopy] = field(init=False)

    def __attrs_post_init__(self) -> None:
        self._copies = {node: NodeCopy() for node in self.config.storage_nodes}
        self.journal.on_written = self._on_journal_record
        try:
            found = read_history(self.journal.path)
        except OSError as error:
            self.log.warning("history_not_read", seen=str(error))
        else:
            self.recent.add_records(found[:-1], self.clock())
            self._record(found[-1:])  # the last sign of life, whose file is about to be overwritten
            self.outage_since = start_of_open_outage(self.recent.records, self.clock())
        self._record(self.seen_as_standby)

    # -- recording -----------------------------------------------------------------------------------------------------

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """See SnapshotListener."""
        before, self._snapshot, now = self._snapshot, snapshot, self.clock()
        if not snapshot.repairing:
            self._repair_ended.set()
        elif self._repair_ended.is_set():
            self._repair_ended = anyio.Event()
        tracker = self._tracker
        if tracker is None or not -PAUSED_SECONDS <= now - self._signed <= SIGN_SECONDS + PAUSED_SECONDS:
            tracker = self._begin_watch(now)
        self._own_node = self._own_node or next(
            (one.name for one in snapshot.facts.nodes if one.hostname == self.host), ""
        )
        if before is None or before.verified != snapshot.verified:
            self._record(
                Deed(one.at, DeedKind.VERIFY, "", one.node, one.resource, one.blocks) for one in snapshot.verified
            )
        self._record(tracker.new_conditions(snapshot, now))
        if before is None or before.facts is not snapshot.facts or before.stalls != snapshot.stalls:
            wait = link_timeout_seconds(self.config)
            self._record_once(pauses_of(snapshot, wait, now=now, steady=anyio.current_time()))
            self._record_once(fences_of(snapshot, now=now, steady=anyio.current_time()))
        self._first_snapshot.set()

    def _record_once(self, found: Iterable[Pause | Deed]) -> None:
        new = [one for one in found if one.key not in self._recorded_keys]
        self._recorded_keys |= {one.key for one in new}
        known = {one.key for one in self.recent.records if isinstance(one, Pause | Deed)} if new else set()
        self._record(one for one in new if one.key not in known)

    def _begin_watch(self, now: float) -> ConditionTracker:
        if self._tracker is not None:
            self._record((SignOfLife(self._signed, self.recent.watch, ended=True),))
        self.recent.watch, self._signed = f"{self.host} {now:.3f}", now
        self._tracker = ConditionTracker(self.config, self.recent.watch)
        return self._tracker

    def _on_journal_record(self, record: Record) -> None:
        deed = deed_from_supervisor_journal(record, self.host)
        if deed is None:
            return
        if self._tracker is not None and deed.what is DeedKind.STEP and deed.step.kind is Action.START_LAYER:
            self._tracker.started[deed.node] = deed.at
        self._record((deed,))

    def _record(self, records: Iterable[HistoryRecord], source: str = "") -> None:
        """`source`: the node that has them already."""
        new = self.recent.add_records(filter(None, map(as_stored, records)), self.clock())
        if not new:
            return
        for node, copy in self._copies.items():
            if node != source:
                copy.missing = None if copy.missing is None else [*copy.missing, *new]
                copy.changed = True
                copy.news.set()
        self._write_here(lambda: append_history(self.journal.path, new))

    def _write_here(self, write: Callable[[], None]) -> None:
        try:
            write()
        except OSError as error:
            if not self._unwritable:
                self.log.warning("history_not_written", seen=str(error), remedy="make room on that disk")
            self._unwritable = True
        else:
            self._unwritable = False

    # -- signs of life, and the nodes' copies --------------------------------------------------------------------------

    async def run(self) -> None:
        """See SnapshotListener."""
        try:
            async with anyio.create_task_group() as group:
                for node in self._copies:
                    group.start_soon(self._keep_copy_forever, node)
                group.start_soon(self._date_end_of_open_outage)
                group.start_soon(self._record_stops_of_units)
                await self._sign_forever()
        finally:
            if self._tracker is not None:
                await self._end_watch()

    async def _date_end_of_open_outage(self) -> None:
        """Steps go on when their supervisor is killed, and a person may take over while none runs. If that has ended
        an outage, systemd knows when."""
        await self._first_snapshot.wait()
        tracker, sections = self._tracker, [one for one in self.config.service.values() if one.units]
        if tracker is None or self._snapshot is None:
            return
        if self.outage_since is None and all(one.reachable for one in self._snapshot.facts.nodes):
            return
        starts, on_node = [], list[HistoryRecord]()
        for node in tracker.serving_from_the_start if sections else ():
            try:
                on_node += await read_history_on_node(self.transport, node, self.config.cluster.name, recent=True)
            except NodeHistoryError as error:
                self.log.info("history_not_read", node=node, seen=str(error))
                return
        for node in tracker.serving_from_the_start:
            starts += [self.clock() - age for age in await seconds_since_starts(self.config, self.transport, node)]
        known = (*self.recent.records, *on_node)
        watched = (one.at for one in known if isinstance(one, Condition | SignOfLife) and one.watch != tracker.watch)
        if starts and max(starts) > max(watched, default=math.inf) and tracker is self._tracker:
            self._record(tracker.date_back_start(max(starts)))

    async def _record_stops_of_units(self) -> None:
        """systemd knows if a unit has stopped on the Primary while no supervisor ran."""
        await self._first_snapshot.wait()
        nodes = self._snapshot.facts.nodes if self._snapshot is not None else ()
        for node in nodes:
            self._record_once(await unseen_pauses(self.config, self.transport, node, self.clock))

    async def _sign_forever(self) -> None:
        while True:
            await anyio.sleep(SIGN_ON_NODE_SECONDS if self._own_node or self._tracker is None else SIGN_SECONDS)
            if self._snapshot is None:
                continue
            self.on_snapshot(self._snapshot)  # a new watch after a pause, and the daily record
            self._signed = self.clock()
            self._write_here(lambda: write_sign_of_life(self.journal.path, self._sign_of_life()))
            for node, copy in self._copies.items():
                if node != self._own_node or copy.missing is None or copy.missing:  # the sign is there already
                    copy.news.set()
            if self._own_node and not self._unwritable:
                await to_thread.run_sync(
                    self._write_here, lambda: flush_history(self.journal.path), abandon_on_cancel=True
                )

    def _sign_of_life(self) -> SignOfLife:
        wait = link_timeout_seconds(self.config) if self._own_node else 0.0
        return SignOfLife(round(self._signed, 3), self.recent.watch, on_node=bool(self._own_node), wait=wait)

    async def _end_watch(self) -> None:
        paused = self.clock() - self._signed > SIGN_SECONDS + PAUSED_SECONDS
        self._record((SignOfLife(self._signed if paused else self.clock(), self.recent.watch, ended=True),))
        self.recent.watch, self._tracker, self._signed = "", None, -math.inf
        with anyio.move_on_after(LAST_WORDS_SECONDS, shield=True):
            async with anyio.create_task_group() as group:
                for node, copy in self._copies.items():
                    if copy.missing:
                        group.start_soon(self._update_copy, node, False)

    async def _keep_copy_forever(self, node: str) -> None:
        copy = self._copies[node]
        while True:
            await copy.news.wait()
            if copy.changed:
                await anyio.sleep(GATHER_SECONDS)
                with anyio.move_on_after(LEAVE_TO_REPAIR_SECONDS):
                    await self._repair_ended.wait()
            read, copy.changed, copy.news = copy.changed or copy.missing is None, False, anyio.Event()
            await self._update_copy(node, read)

    async def _update_copy(self, node: str, read: bool) -> None:
        """Send the node what it lacks. `read`: first take in what others have added."""
        copy, name = self._copies[node], self.config.cluster.name
        if self._snapshot is None or not self._snapshot.facts.node(node).reachable:
            copy.missing = None  # it may come back without its last records, or with those of another supervisor
            return
        try:
            if read:
                await self._read_copy(node)
            if self.config.supervise.policy != REPAIR:  # a supervisor that only observes writes nothing there
                copy.missing = []
            elif copy.missing:
                sent = copy.missing
                await append_history_on_node(self.transport, node, name, sent)
                copy.missing = copy.missing[len(sent) :]
            elif self._tracker is not None:
                await write_sign_of_life_on_node(self.transport, node, name, self._sign_of_life())
        except NodeHistoryError as error:
            if not copy.failing:
                self.log.info("history_not_copied", node=node, seen=str(error))
            copy.failing, copy.missing = True, None
            if self._tracker is not None:
                await anyio.sleep(SIGN_SECONDS)  # the next attempt reads all of the copy
        else:
            copy.failing = False

    async def _read_copy(self, node: str) -> None:
        copy = self._copies[node]
        found = await read_history_on_node(
            self.transport, node, self.config.cluster.name, recent=copy.missing is not None
        )
        theirs = [one for one in found if not isinstance(one, SignOfLife) or one.watch != self.recent.watch]
        # the last command and the last sign of life stand in files that will be overwritten
        passing = [one for one in theirs if _is_overwritten_on_node(one) and one not in self.recent.records]
        self._record(theirs, source=node)
        if copy.missing is None:
            there = set(found)
            copy.missing = [one for one in self.recent.records if one not in there]
        copy.missing = [*copy.missing, *(one for one in passing if one in self.recent.records)]


def _is_overwritten_on_node(record: HistoryRecord) -> bool:
    if isinstance(record, SignOfLife):
        return not record.ended
    return isinstance(record, Deed) and record.what is DeedKind.COMMAND
