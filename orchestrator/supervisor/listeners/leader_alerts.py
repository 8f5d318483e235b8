"""Sends alerts only from the supervisor that leads, and shares with the other one what has been sent."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import anyio
from attrs import define, field

from orchestrator.durable_files import write_atomically
from orchestrator.node_call import call_node, run_program
from orchestrator.remote_command import CommandEffect
from orchestrator.supervisor.listeners.alerts import COUNTERS, AlertListener, was_handed_over
from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.transport import CommandExited, Transport
from states.model.problem import Problem
from states.watch.cluster_snapshot import ClusterSnapshot

# Keeps a copy of the sent alarms on the nodes, so that the next supervisor to lead sends none of them again.
#
# The file on a node is a line with a number, and then the leader's own file. The number grows with each change.


ON_NODE = RECORD_PATHS["SENT_ALARMS_FILE"]
STORE = f"umask 077; mkdir -p /var/lib/orchestrate && cat >{ON_NODE}.new && sync {ON_NODE}.new && mv {ON_NODE}.new {ON_NODE}"
FETCH_SECONDS = 3.0
"""A take-over may be waiting."""
RETRY_SECONDS = 10.0


@define(eq=False)
class SharedAlertState:
    """The alert state that the supervisors share through a copy on each node. `file`: where the alert listener of this
    supervisor keeps its state."""

    transport: Transport
    nodes: tuple[str, ...]
    file: Path
    log: Any
    _number: int = 0
    _content: bytes = b""
    _in_file: bytes = b""
    """As last seen. It differs from `_content` if a newer list came too late, or could not be written."""
    _has_changed: bool = False
    """Our sender has written the file, so no list on a node is newer."""
    _on_nodes: dict[str, tuple[int, bytes]] = field(factory=dict)
    """Number and content, for each node that has answered."""
    _news: anyio.Event = field(factory=anyio.Event)

    @property
    def has_read_a_node(self) -> bool:
        """Whether a node has answered the request for its list. If not, our file may be from an earlier turn."""
        return bool(self._on_nodes)

    async def fetch(self, silent: frozenset[str]) -> None:
        """Replace our file by the newest one on a node that answers."""
        with anyio.move_on_after(FETCH_SECONDS):
            async with anyio.create_task_group() as group:
                for node in sorted(set(self.nodes) - silent):
                    group.start_soon(self._read, node)
        try:
            if self._content:
                write_atomically(self.file, self._content)
        except OSError as error:
            self.log.warning("alarms_not_recalled", file=str(self.file), seen=str(error))

    def note_change(self) -> None:
        """Read our file again, and have it copied to the nodes if it has changed."""
        content = self._read_file()
        if content != self._in_file:
            self._in_file, self._has_changed = content, True
            self._number, self._content = self._number + 1, content
            self._announce()

    async def keep_nodes_current(self) -> None:
        """Copy each change of our file to the nodes, until this is cancelled. The file as it is now is copied only if
        no node has a list."""
        if self._has_changed:  # we are started again after an error
            self.note_change()
        self._in_file = self._read_file()
        if self._in_file and not self._content:
            self._number, self._content = 1, self._in_file
        async with anyio.create_task_group() as group:
            for node in self.nodes:
                group.start_soon(self._keep_node_current, node)

    async def wait_until_stored(self) -> None:
        """Return when every node has our file."""
        while not all(self._is_current(node) for node in self.nodes):
            await self._news.wait()

    def _read_file(self) -> bytes:
        return self.file.read_bytes() if self.file.is_file() else self._in_file

    async def _read(self, node: str) -> bool:
        """Read a node's list, and adopt it if it is newer than ours. Returns whether the node has answered."""
        outcome = await run_program(self.transport, node, ("cat", ON_NODE), limit=FETCH_SECONDS)
        if not isinstance(outcome, CommandExited) or outcome.code not in (0, 1):  # 1: it has no list
            return False
        head, _, content = outcome.stdout.partition(b"\n")
        found = self._on_nodes[node] = (int(head), content) if head.isdigit() and len(head) < 19 else (0, b"")
        if self._has_changed:
            self._number = max(self._number, found[0] + 1)
        else:
            self._number, self._content = max((self._number, self._content), found)
        self._announce()
        return True

    async def _store(self, node: str) -> bool:
        """Write our list to a node. Returns whether that succeeded."""
        ours = self._number, self._content
        outcome = await call_node(self.transport, node, STORE, effect=CommandEffect.IDEMPOTENT, stdin=b"%d\n%s" % ours)
        if not isinstance(outcome, CommandExited) or outcome.code != 0:
            return False
        self._on_nodes[node] = ours
        self._announce()
        return True

    async def _keep_node_current(self, node: str) -> None:
        """A node's list is read before it is replaced, because it may be newer than ours."""
        while True:
            while self._is_current(node):
                await self._news.wait()
            number = self._number
            if not await (self._store(node) if node in self._on_nodes else self._read(node)):
                with anyio.move_on_after(RETRY_SECONDS):
                    while self._number == number:
                        await self._news.wait()

    def _is_current(self, node: str) -> bool:
        return self._on_nodes.get(node) == (self._number, self._content)

    def _announce(self) -> None:
        self._news.set()
        self._news = anyio.Event()


# Sends the alerts of a pair with `on_nodes`, where the lead passes from one supervisor to another.
#
# The new leader takes the lock. The old one finds that out, finishes the message that is on its way, and stores its
# list of alarms on the nodes, marked as the last. Only then does the new one read that list and send. No timing of an
# alarm can make both send it.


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
