"""Finds out who has deleted a file. Pure.

Samba removes a file when its last handle is closed, and reports that for the client that has closed it. That client
may only have read the file. The one that has deleted it has opened it with the right to delete, perhaps on the other
node. No open succeeds after the deletion, so the last such open counts.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterable, Iterator, Sequence

from attrs import Factory, define, evolve

from orchestrator.subjects.audit.events import CHANGES, FileAction, FileEvent
from states.subjects.ransomware.incident import Client

RIGHT_TO_DELETE, MAXIMUM_ALLOWED = 0x10000 | 0x10000000, 0x02000000
"""DELETE and GENERIC_ALL of [MS-SMB2] 2.2.13.1, and the request for all rights that a client has."""
WAIT_SECONDS = 2.0
"""Nearly each open with the right to delete ends in a deletion or a move so soon, and then needs no line in the log."""
MOST_REMEMBERED = 20_000
CLOCK_ERROR_SECONDS = 1.0
UNKNOWN_CLIENT = Client("", "", is_known=False)


@define
class _Opener:
    """`is_sure`: it has named the right to delete, and has not opened the file in another way since."""

    event: FileEvent
    is_sure: bool


@define
class Deleters:
    """Follows the opens of one node. `waiting`: by path, the opens that the other node's deletions may need."""

    waiting: dict[str, FileEvent] = Factory(dict)
    _openers: OrderedDict[str, _Opener] = Factory(OrderedDict)

    def for_log(self, events: Iterable[FileEvent], now: float) -> Iterator[FileEvent]:
        """Yield the changes, and the opens that may explain a deletion. A deletion that its client has not surely asked
        for becomes DELETED_AT_CLOSE. It comes right after the last open that could have asked for it."""
        for event in events:
            if event.action is FileAction.DELETED:
                yield from self._explain(event)
                continue
            self._note(event)
            if event.action is not FileAction.OPENED:
                yield event
        for path in [path for path, one in self.waiting.items() if not 0 <= now - one.at < WAIT_SECONDS]:
            yield self.waiting.pop(path)

    def _note(self, event: FileEvent) -> None:
        opener = self._openers.get(event.path)
        if event.action is FileAction.MOVED:
            self._forget(event.target)
            if self._forget(event.path) and opener:
                self._remember(_Opener(evolve(opener.event, path=event.target), opener.is_sure))
        elif event.access & (RIGHT_TO_DELETE | MAXIMUM_ALLOWED):
            is_sure = bool(event.access & RIGHT_TO_DELETE)
            self._remember(_Opener(evolve(event, action=FileAction.OPENED), is_sure))
            if is_sure and event.action is FileAction.OPENED:  # Explorer creates each copy with that right
                self.waiting[event.path] = event
        elif event.access and opener and opener.event.pid == event.pid:
            opener.is_sure = False

    def _remember(self, opener: _Opener) -> None:
        self._openers[opener.event.path] = opener
        self._openers.move_to_end(opener.event.path)
        if len(self._openers) > MOST_REMEMBERED:
            self._openers.popitem(last=False)

    def _forget(self, path: str) -> _Opener | None:
        self.waiting.pop(path, None)
        return self._openers.pop(path, None)

    def _explain(self, deletion: FileEvent) -> list[FileEvent]:
        opener, at_close = self._forget(deletion.path), evolve(deletion, action=FileAction.DELETED_AT_CLOSE)
        if opener is None:
            return [at_close]
        is_own = opener.is_sure and (opener.event.pid, opener.event.client) == (deletion.pid, deletion.client)
        return [deletion] if is_own else [opener.event, at_close]


def changes_among(logged: Sequence[FileEvent]) -> list[FileEvent]:
    """Return the changes in a part of one log, without the deletions whose client that part does not tell."""
    named = name_deleters(logged, [one for one in logged if one.action is FileAction.OPENED])
    return [one for one in named if one.action in CHANGES and one.client != UNKNOWN_CLIENT]


def name_deleters(events: Iterable[FileEvent], opens: Iterable[FileEvent]) -> Iterator[FileEvent]:
    """Yield the events. Each DELETED_AT_CLOSE becomes a deletion by the client of the last of `opens` before it, or by
    UNKNOWN_CLIENT."""
    by_path: dict[str, list[FileEvent]] = {}
    for one in sorted(opens, key=lambda one: one.at):
        by_path.setdefault(one.path, []).append(one)
    for event in events:
        if event.action is not FileAction.DELETED_AT_CLOSE:
            yield event
            continue
        opened = by_path.get(event.path, [])
        before = [one for one in opened if one.at <= event.at + CLOCK_ERROR_SECONDS]
        yield evolve(event, action=FileAction.DELETED, client=before[-1].client if before else UNKNOWN_CLIENT)
