"""Keeps up to date what a node has noted of its peer's reboot. The note is on the node, because the lead changes."""

from __future__ import annotations

import anyio
from attrs import define, field

from orchestrator.remote_command import Command, CommandEffect
from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.transport import Transport
from states.model.installation import RebootNote
from states.watch.alarm_timing import note_changes
from states.watch.cluster_snapshot import ClusterSnapshot

NOTE = RECORD_PATHS["PEER_REBOOTS_FILE"]
REPLACE_NOTE = f"""read -r _ boot _ <{NOTE} && [ "$boot" = "$1" ] || exit 0
[ -n "$2" ] || {{ rm -f {NOTE}; exit; }}
read -r uptime _ </proc/uptime
echo "$2 $uptime" >{NOTE}.next && mv {NOTE}.next {NOTE}"""
"""The note of a further reboot stays."""
PAUSE_SECONDS = 2.0
"""In which a look shows the change. If it does not, the change is sent again."""


@define(eq=False)
class RebootNoteKeeper:
    """A SnapshotListener of the supervisor that leads."""

    transport: Transport
    _commands: tuple[Command, ...] = ()
    _news: anyio.Event = field(factory=anyio.Event)

    def on_snapshot(self, snapshot: ClusterSnapshot) -> None:
        """See SnapshotListener."""
        self._commands = tuple(_replace_command(*change) for change in note_changes(snapshot.goal, snapshot.facts))
        if self._commands:
            self._news.set()

    async def run(self) -> None:
        """See SnapshotListener."""
        while True:
            await self._news.wait()
            self._news = anyio.Event()
            for command in self._commands:
                await self.transport.run(command)
            await anyio.sleep(PAUSE_SECONDS)


def _replace_command(node: str, old: RebootNote, new: RebootNote | None) -> Command:
    words = "" if new is None else f"{new.node} {new.boot_id}"
    return Command(node, ("sh", "-c", REPLACE_NOTE, "sh", old.boot_id, words), CommandEffect.IDEMPOTENT)
