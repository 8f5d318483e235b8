"""Makes whole reports of Samba's lines, and one event of a file's many writes. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from attrs import Factory, define

from orchestrator.abilities.audit.events import Action, FileEvent
from orchestrator.file_server.flusher.on_node.reports import CONTINUED, MARK

BEGINNING = re.compile(rf"{MARK}\|(\d+)\|")
CONTINUATION = re.compile(rf"{re.escape(CONTINUED)}(\d+)\|(.*)")
HOLD_SECONDS = 0.5
"""The rest of a name with a line break comes after the flush of its change."""


@define
class LineJoiner:
    """Holds back the last line of each smbd, until it is sure that the line is whole."""

    held: dict[str, tuple[float, str]] = Factory(dict)

    def join(self, lines: Iterable[str], now: float) -> list[tuple[float, str]]:
        """Return the reports that are whole by now, each with the time of its first line."""
        whole = []
        for line in lines:
            if (rest := CONTINUATION.match(line)) and rest[1] in self.held:
                at, beginning = self.held[rest[1]]
                self.held[rest[1]] = at, f"{beginning}\n{rest[2]}"
            elif not rest and (first := BEGINNING.search(line)):
                whole += [self.held.pop(first[1])] if first[1] in self.held else []
                self.held[first[1]] = now, line
        whole += [self.held.pop(pid) for pid, (at, _) in list(self.held.items()) if not 0 <= now - at < HOLD_SECONDS]
        return sorted(whole, key=lambda one: one[0])


def without_repeated_writes(events: Iterable[FileEvent]) -> Iterator[FileEvent]:
    """Leave out each write that follows a write of the same smbd to the same file."""
    last: dict[tuple[int, str], Action] = {}
    for event in events:
        if not (event.action is last.get((event.pid, event.path)) is Action.WROTE):
            yield event
        last[event.pid, event.path] = event.action
