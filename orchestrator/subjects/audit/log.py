"""The log of one node: files of a few MiB, each named by the time of its first event. Runs on a node."""

from __future__ import annotations

import os
import re
import unicodedata
from collections.abc import Iterable, Iterator
from pathlib import Path

from attrs import Factory, define, frozen

from orchestrator.subjects.audit.deleters import WAIT_SECONDS
from orchestrator.subjects.audit.events import CHANGES, FileAction, FileEvent, escape, format_log_line, parse_log_line
from orchestrator.text.node_parts import PLACES
from states.subjects.ransomware.incident import Client
from states.subjects.versions.room import DAY_SECONDS, MIB

PART_BYTES, MOST_BYTES = 8 * MIB, 512 * MIB
MOST_OF_FREE_ROOM = 0.25
BLOCK_BYTES = 64 << 10
"""A search reads so much at a time. Large buffers cost more in page faults than in comparing."""
REPEAT_SECONDS = 60
"""A program writes to a file many times for one save. That is one line."""


def log_parts(folder: Path) -> list[Path]:
    """Return the files of the log, the oldest first."""
    return sorted((one for one in folder.glob("*.log") if one.stem.isdecimal()), key=lambda one: int(one.stem))


@define
class AuditLog:
    """Keeps events for `days`. With 0, it keeps none. Each method raises OSError."""

    folder: Path
    days: int
    _part: Path | None = None
    _written: dict[str, tuple[str, float]] = Factory(dict)  # by path: who has written it, and when

    def append(self, events: Iterable[FileEvent]) -> None:
        """Nothing is flushed, so a power cut loses the last seconds."""
        new = [one for one in events if self.days and not self._is_repeated(one)]
        if not new:
            return
        on_time = (one.at for one in new if one.action is not FileAction.OPENED)
        part, at = self._part, int(next(on_time, new[0].at + WAIT_SECONDS))
        if part is None or not part.exists() or not 0 <= at - int(part.stem) < DAY_SECONDS or _is_full(part):
            self.folder.mkdir(0o700, parents=True, exist_ok=True)
            part = self._part = self.folder / f"{at}.log"
            self.trim(at)
        with open(part, "ab", opener=lambda path, flags: os.open(path, flags, 0o600)) as file:
            file.write(os.fsencode("".join(map(format_log_line, new))))

    def _is_repeated(self, event: FileEvent) -> bool:
        if len(self._written) > 10_000 or event.action is FileAction.MOVED:
            self._written.clear()
        if event.action is FileAction.OPENED:
            return False
        who, at = self._written.pop(event.path, ("", 0.0))
        is_write = event.action in (FileAction.WROTE, FileAction.CREATED)  # a new folder is reported twice
        is_repeated = is_write and who == event.client.key and 0 <= event.at - at < REPEAT_SECONDS
        if is_write:
            self._written[event.path] = event.client.key, at if is_repeated else event.at
        return is_repeated

    def trim(self, now: float) -> None:
        """Delete the parts that are too old, and the oldest ones while the log is too large."""
        if not (parts := log_parts(self.folder)):
            return
        sizes, room = {one: one.stat().st_size for one in parts}, os.statvfs(self.folder)
        total = sum(sizes.values())
        most = min(MOST_BYTES - PART_BYTES, (room.f_bavail * room.f_frsize + total) * MOST_OF_FREE_ROOM)
        for part in parts:
            if not self.days or total > most or now - part.stat().st_mtime > self.days * DAY_SECONDS:
                part.unlink()
                total -= sizes[part]


def _is_full(part: Path) -> bool:
    return part.stat().st_size >= PART_BYTES


def fold(text: str) -> str:
    """Return a text in the form in which it is compared: as Windows does, and whichever way an umlaut is composed."""
    return (text if text.isascii() else unicodedata.normalize("NFC", text)).lower()


@frozen
class Search:
    """`path`: begins with the name of its mount. It finds what has happened to that path, below it, and to the folders
    above it. `text`: a part of a path. `who`: a user, or a machine by its name or address. `actions`: empty for all
    changes. DELETED_AT_CLOSE counts as DELETED, and matches each `who`, because its line has the wrong client."""

    path: str = ""
    text: str = ""
    who: str = ""
    since: float = 0.0
    until: float = 1e12
    actions: tuple[str, ...] = ()

    def events_in(self, folder: Path) -> Iterator[FileEvent]:
        """Yield the events that match, the newest first. Only lines that have the wanted texts are parsed."""
        names = fold(self.path).split("/") if self.path else []
        above = [f"\t{escape('/'.join(names[:depth]))}" for depth in range(2, len(names))]
        wanted = (
            [f"\t{escape('/'.join(names))}", *(f"{one}{end}" for one in above for end in "\t\n")],
            [escape(fold(self.text))],
            [escape(fold(self.who)), f"\t{FileAction.DELETED_AT_CLOSE.value}\t"] if self.who else [""],
            [f"\t{one}" for one in self.actions] or [""],
        )
        pieces = [[re.split(rb"[\x80-\xff]+", os.fsencode(one)) for one in choices] for choices in wanted]
        for part in reversed(log_parts(folder)):
            try:
                if int(part.stem) > self.until or part.stat().st_mtime < self.since:
                    continue
                blocks = [one for one in _blocks_of_lines(part) if _may_match(one, pieces)]
            except FileNotFoundError:  # the guard has just deleted it
                continue
            for text in map(os.fsdecode, reversed(blocks)):
                yield from self._events_among(text.split("\n"), fold(text).split("\n"), wanted)

    def _events_among(self, lines: list[str], folded: list[str], wanted: Iterable[list[str]]) -> Iterator[FileEvent]:
        numbers: Iterable[int] = range(len(lines) - 1, -1, -1)
        for choices in wanted:
            found = {at for one in choices for at in _lines_with(folded, numbers, one)}
            numbers = sorted(found, reverse=True)
        for number in numbers:
            event = parse_log_line(lines[number])
            if event is not None and self._matches(event):
                yield event

    def is_by(self, client: Client) -> bool:
        """Whether `who` means this client."""
        known_as = (client.user, client.user.rpartition("\\")[2], client.address, client.machine)
        return not self.who or fold(self.who) in map(fold, known_as)

    def _matches(self, event: FileEvent) -> bool:
        paths, is_at_close = (
            [fold(one) for one in (event.path, event.target) if one],
            event.action is FileAction.DELETED_AT_CLOSE,
        )
        action = FileAction.DELETED if is_at_close else event.action
        path, takes_folder = f"{fold(self.path)}/", action in (FileAction.MOVED, FileAction.DELETED)
        has_path = any(f"{one}/".startswith(path) or (takes_folder and path.startswith(f"{one}/")) for one in paths)
        return (
            self.since <= event.at <= self.until
            and (is_at_close or self.is_by(event.client))
            and (not self.path or has_path)
            and (action.value in self.actions if self.actions else action in CHANGES)
            and any(fold(self.text) in one.partition("/")[2] for one in paths)
        )


def _blocks_of_lines(part: Path) -> Iterator[bytes]:
    with part.open("rb") as file:
        while block := file.read(BLOCK_BYTES) + file.readline():
            yield block


def _may_match(block: bytes, wanted: Iterable[list[list[bytes]]]) -> bool:
    """Compare only the pieces in ASCII of each wanted text, because `fold` is ten times slower on other letters."""
    lower = block.lower().replace("İ".encode(), b"i")  # its lower case begins with a letter of ASCII
    return all(any(all(piece in lower for piece in pieces) for pieces in choices) for choices in wanted)


def _lines_with(lines: list[str], numbers: Iterable[int], text: str) -> list[int]:
    if text.endswith("\n"):
        return [number for number in numbers if lines[number].endswith(text[:-1])]
    return [number for number in numbers if text in lines[number]]


LOG_DIR = Path(PLACES["AUDIT_FOLDER"])  # /TIME.log: the events from then on
