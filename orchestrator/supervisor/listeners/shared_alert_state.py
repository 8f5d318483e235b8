"""Keeps a copy of the sent alarms on the nodes, so that the next supervisor to lead sends none of them again.

The file on a node is a line with a number, and then the leader's own file. The number grows with each change.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

import anyio
from attrs import define, field

from orchestrator.durable_files import write_atomically
from orchestrator.node_call import call_node, run_program
from orchestrator.remote_command import CommandEffect
from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.transport import CommandExited, Transport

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
