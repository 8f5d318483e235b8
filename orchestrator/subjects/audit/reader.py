"""Turns the lines of Samba's log into the events of the audit log. Pure."""

from __future__ import annotations

import re
from collections import OrderedDict, deque
from collections.abc import Iterable, Iterator, Mapping
from posixpath import split

from attrs import Factory, define

from orchestrator.subjects.audit.deleters import Deleters
from orchestrator.subjects.audit.events import FileAction, FileEvent, parse_samba_line
from orchestrator.subjects.flusher.on_node.reports import CONTINUED, MARK, RIGHT_TO_SET_ACL

BEGINNING = re.compile(rf"{MARK}\|(\d+)\|")
CONTINUATION = re.compile(rf"{re.escape(CONTINUED)}(\d+)\|(.*)")
HOLD_SECONDS = 0.5
"""The rest of a name with a line break comes after the flush of its change."""


@define
class LineJoiner:
    """Holds back the last line of each smbd, until it is sure that the line is whole. The reports about one path keep
    their order."""

    held: dict[str, tuple[float, str]] = Factory(dict)
    _holders: dict[str, str] = Factory(dict)  # by each path in a held line: its smbd

    def join(self, lines: Iterable[str], now: float) -> list[tuple[float, str]]:
        """Return the reports that are whole by now, each with the time of its first line."""
        whole = []
        for line in lines:
            if (rest := CONTINUATION.match(line)) and rest[1] in self.held:
                at, beginning = self.held[rest[1]]
                self.held[rest[1]] = at, f"{beginning}\n{rest[2]}"
            elif not rest and (first := BEGINNING.search(line)):
                paths = _paths_in(line)
                earlier = dict.fromkeys((*(self._holders.get(one, "") for one in paths), first[1]))
                whole += [self._release(pid) for pid in earlier if pid in self.held]
                self.held[first[1]] = now, line
                self._holders.update(dict.fromkeys(paths, first[1]))
        whole += [self._release(pid) for pid, (at, _) in list(self.held.items()) if not 0 <= now - at < HOLD_SECONDS]
        return sorted(whole, key=lambda one: one[0])

    def _release(self, pid: str) -> tuple[float, str]:
        at, text = self.held.pop(pid)
        for path in _paths_in(text.partition("\n")[0]):
            self._holders.pop(path, None)
        return at, text


def _paths_in(line: str) -> list[str]:
    return line.split("|/")[1:]


def without_repetitions(events: Iterable[FileEvent]) -> Iterator[FileEvent]:
    """Leave out each write that follows a write of the same smbd to the same file, and the second report of a new
    folder."""
    last: dict[tuple[int, str], FileAction] = {}
    for event in events:
        if event.action not in (FileAction.WROTE, FileAction.CREATED) or event.action is not last.get(
            (event.pid, event.path)
        ):
            yield event
        last[event.pid, event.path] = event.action


MOST_KNOWN_FILES = 20_000


@define
class EventReader:
    """`mounts`: the path of each one by its name. `rights_changes`: gets each move, and each change of an ACL.
    `failed_writes`: gets those."""

    mounts: Mapping[str, str]
    rights_changes: deque[FileEvent] = Factory(deque)
    failed_writes: deque[FileEvent] = Factory(deque)
    _may_set_acl: OrderedDict[tuple[int, str], None] = Factory(OrderedDict)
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
        events = self._only_for_log(self._without_streams(filter(None, parsed)))
        return list(without_repetitions(self._deleters.for_log(events, now)))

    def _only_for_log(self, events: Iterable[FileEvent]) -> Iterator[FileEvent]:
        """Samba also reports the ACL that a new file inherits, but before the open. A client needs an open file."""
        for event in events:
            key = event.pid, event.path
            if event.action is FileAction.MOVED or (event.action is FileAction.SET_ACL and key in self._may_set_acl):
                self.rights_changes.append(event)
            if event.access & RIGHT_TO_SET_ACL or (event.target and key in self._may_set_acl):
                self._may_set_acl[event.pid, event.target or event.path] = None
                self._may_set_acl.move_to_end((event.pid, event.target or event.path))
            if event.action in (FileAction.MOVED, FileAction.DELETED):
                self._may_set_acl.pop(key, None)
            if len(self._may_set_acl) > MOST_KNOWN_FILES:
                self._may_set_acl.popitem(last=False)
            if event.action is FileAction.FAILED_WRITE:
                self.failed_writes.append(event)
            elif event.action is not FileAction.SET_ACL:
                yield event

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
