"""Turns the lines of Samba's log into the events of the audit log. Pure."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterable, Iterator, Mapping
from posixpath import split

from attrs import Factory, define

from orchestrator.subjects.audit.deleters import Deleters
from orchestrator.subjects.audit.events import FileEvent, parse_samba_line
from orchestrator.subjects.audit.whole_reports import LineJoiner, without_repetitions

MOST_KNOWN_FILES = 20_000


@define
class EventReader:
    """`mounts`: the path of each one by its name."""

    mounts: Mapping[str, str]
    _joiner: LineJoiner = Factory(LineJoiner)
    _deleters: Deleters = Factory(Deleters)
    _known_files: OrderedDict[str, None] = Factory(OrderedDict)

    @property
    def holds_back(self) -> bool:
        """Whether events will follow, even if no further line comes."""
        return bool(self._joiner.held or self._deleters.waiting)

    def read(self, lines: Iterable[str], now: float, guest: str) -> list[FileEvent]:
        """Return the events that are complete by now. `guest`: Samba's `guest account`."""
        parsed = (parse_samba_line(text, at, self.mounts, guest) for at, text in self._joiner.join(lines, now))
        return list(without_repetitions(self._deleters.for_log(self._without_streams(filter(None, parsed)), now)))

    def _without_streams(self, events: Iterable[FileEvent]) -> Iterator[FileEvent]:
        """Samba writes a stream as FILE:STREAM, and a file that NFS has made can have such a name, too. So a name
        counts as a stream if a client has used that FILE lately."""
        for event in events:
            folder, name = split(event.path)
            if ":" in name and f"{folder}/{name.partition(':')[0]}" in self._known_files:
                continue
            path = event.target or event.path
            self._known_files[path] = None
            self._known_files.move_to_end(path)
            if len(self._known_files) > MOST_KNOWN_FILES:
                self._known_files.popitem(last=False)
            yield event
