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
from orchestrator.supervisor.listeners.alerts import has_alerts_to_come
from orchestrator.transport import CommandExited, Transport
from states.watch.alert_schedule import CLEAR_DELAY_SECONDS
from states.watch.cluster_snapshot import ClusterSnapshot

ON_NODE = "/var/lib/orchestrate/sent-alarms"
STORE = f"umask 077; mkdir -p /var/lib/orchestrate && cat >{ON_NODE}.new && sync {ON_NODE}.new && mv {ON_NODE}.new {ON_NODE}"
FETCH_SECONDS = 3.0
"""A take-over may be waiting."""
COMPARE_SECONDS, RETRY_SECONDS = 1.0, 10.0
LAST_ALERTS_SECONDS = 2 * CLEAR_DELAY_SECONDS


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
                for node in set(self.nodes) - silent:
                    group.start_soon(read, node)
        self._stored = {node: number for node, (number, _) in found.items()}
        self._number, self._content = max(found.values(), default=(0, b""))
        try:
            if self._content:
                write_atomically(self.file, self._content)
        except OSError as error:
            self.log.warning("alarms_not_recalled", file=str(self.file), seen=str(error))

    async def fetch_from_running_leader(self, silent: frozenset[str]) -> None:
        """The leader goes on until we have its lock. Wait for what it is about to send, or both would send that."""
        until = anyio.current_time() + LAST_ALERTS_SECONDS
        await self.fetch(silent)
        while has_alerts_to_come(self.file, self.log) and anyio.current_time() < until:
            await anyio.sleep(COMPARE_SECONDS)  # it copies its file no more often
            await self.fetch(silent)

    def on_picture(self, picture: ClusterSnapshot) -> None:
        """See PictureListener. Only the file matters."""

    async def run(self) -> None:
        """Copy each change of our file to the nodes, until this is cancelled."""
        async with anyio.create_task_group() as group:
            for node in self.nodes:
                group.start_soon(self._keep_node_current, node)

    async def _keep_node_current(self, node: str) -> None:
        while True:
            await anyio.sleep(COMPARE_SECONDS)  # the listener writes in a thread, and tells nobody
            self._read_own_file()
            number = self._number
            if self._stored.get(node, 0) == number:
                continue
            stdin = b"%d\n%s" % (number, self._content)
            outcome = await self.transport.run(
                Command(node, ("sh", "-c", STORE), CommandEffect.IDEMPOTENT, stdin=stdin)
            )
            if isinstance(outcome, CommandExited) and outcome.code == 0:
                self._stored[node] = number
            else:
                await anyio.sleep(RETRY_SECONDS)

    def _read_own_file(self) -> None:
        content = self.file.read_bytes() if self.file.is_file() else self._content
        if content != self._content:
            self._number, self._content = self._number + 1, content
