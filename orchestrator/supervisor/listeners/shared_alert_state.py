"""Keeps a copy of the sent alarms on the nodes, so that the next supervisor to lead sends none of them again.

The file on a node is a line with a number, and then the leader's own file. The number grows with each change.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

import anyio
from attrs import define, field

from orchestrator.durable_files import write_atomically
from orchestrator.remote_command import Command, CommandEffect
from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.transport import CommandExited, Transport

ON_NODE = RECORD_PATHS["SENT_ALARMS_FILE"]
STORE = f"umask 077; mkdir -p /var/lib/orchestrate && cat >{ON_NODE}.new && sync {ON_NODE}.new && mv {ON_NODE}.new {ON_NODE}"
FETCH_SECONDS = 3.0
"""A take-over may be waiting."""
RETRY_SECONDS = 10.0


@define(eq=False)
class SharedAlertState:
    """`file`: where the alert listener of this supervisor keeps its state."""

    transport: Transport
    nodes: tuple[str, ...]
    file: Path
    log: Any
    _number: int = 0
    _content: bytes = b""
    _stored: dict[str, int] = field(factory=dict)
    _news: anyio.Event = field(factory=anyio.Event)

    async def fetch(self, silent: frozenset[str]) -> None:
        """Replace our file by the newest one on a node that answers."""
        found: dict[str, tuple[int, bytes]] = {}

        async def read(node: str) -> None:
            outcome = await self.transport.run(Command(node, ("cat", ON_NODE), CommandEffect.READ, FETCH_SECONDS))
            head, _, content = (
                outcome.stdout.partition(b"\n") if isinstance(outcome, CommandExited) else (b"", b"", b"")
            )
            if head.isdigit() and len(head) < 19:
                found[node] = int(head), content

        with anyio.move_on_after(FETCH_SECONDS):
            async with anyio.create_task_group() as group:
                for node in sorted(set(self.nodes) - silent):
                    group.start_soon(read, node)
        self._stored = {node: number for node, (number, _) in found.items()}
        self._number, self._content = max((self._number, self._content), *found.values(), (0, b""))
        try:
            if self._content:
                write_atomically(self.file, self._content)
        except OSError as error:
            self.log.warning("alarms_not_recalled", file=str(self.file), seen=str(error))

    def note_change(self) -> None:
        """Our file may have been written."""
        content = self.file.read_bytes() if self.file.is_file() else self._content
        if content != self._content:
            self._number, self._content = self._number + 1, content
            self._announce()

    async def keep_nodes_current(self) -> None:
        """Copy our file and each change of it to the nodes, until this is cancelled."""
        self.note_change()
        async with anyio.create_task_group() as group:
            for node in self.nodes:
                group.start_soon(self._keep_node_current, node)

    async def wait_until_stored(self) -> None:
        """Return when every node has our file."""
        while not all(self._is_current(node) for node in self.nodes):
            await self._news.wait()

    async def _keep_node_current(self, node: str) -> None:
        while True:
            while self._is_current(node):
                await self._news.wait()
            number = self._number
            stdin = b"%d\n%s" % (number, self._content)
            outcome = await self.transport.run(
                Command(node, ("sh", "-c", STORE), CommandEffect.IDEMPOTENT, stdin=stdin)
            )
            if isinstance(outcome, CommandExited) and outcome.code == 0:
                self._stored[node] = number
                self._announce()
                continue
            with anyio.move_on_after(RETRY_SECONDS):
                while self._number == number:
                    await self._news.wait()

    def _is_current(self, node: str) -> bool:
        return self._stored.get(node, 0) == self._number

    def _announce(self) -> None:
        self._news.set()
        self._news = anyio.Event()
