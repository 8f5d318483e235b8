"""The journal of intended steps and their outcomes: one JSON record per line, each with a checksum, each on disk before
it counts.

Notes (what was seen and waited for) decide nothing: they are written at once and reach the disk with the next record.

A torn last line (power lost while writing) is tolerated and cut off; anything else unreadable is an error. Times are
passed in, seconds since the epoch.

A journal that has grown to FULL bytes is put aside as a part, PATH.1, PATH.2 and so on, and a new one is begun with
copies of those records that later runs need. So a run reads only the newest part, however old the cluster is.
"""

from __future__ import annotations

import fcntl
import json
import os
import re
import zlib
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path
from types import TracebackType
from typing import Any, Self

from attrs import frozen

from orchestrator.durable_files import write_atomically
from orchestrator.errors import OrchestrateError
from orchestrator.node.lease import is_other_live_local_holder
from orchestrator.text.redact import redact_secrets_in_json
from states.machines.all_tables import STEP_KINDS
from states.model.generation_identifiers import Identifiers

Record = dict[str, Any]
NEWER_FORMAT_PREFIX = re.compile(rb"v(\d+) ")
"""How a line of a later format begins. A line without it has format 1, the only one that is known here."""
_ENCODER = json.JSONEncoder(separators=(",", ":"), sort_keys=True)
FULL = 1 << 20
"""Bytes of a journal that is put aside: some 5,000 records."""
KEEP_STEPS_SECONDS = 86400.0
"""Seconds for which steps are needed: a supervisor counts its repairs."""
TAIL_RECORDS = 10_000
"""Records at the end of the newest part among which unfinished steps are looked for."""
TAIL_READ_BYTES = 1 << 16
"""Bytes that are read at once from the end."""
COPIED_KEY = "copied"
"""Marks a record that is in an older part, too."""
DISCARDS = tuple(name for name, kind in STEP_KINDS.items() if kind.discards)
KEEP_LATEST_BY_KIND = {
    "known": ("resource", "node"),
    "marked": ("node",),
    "alarm": ("name", "about"),
    "assessed": ("resource",),
    "consent": ("resource",),
    "reported": ("resource",),
    "verified": ("resource", "finished"),
    "repairing": ("resource",),
    "recount": (),
    "explained": ("topic",),
}
"""Kinds of which later runs need the last record about each of these."""


class JournalError(OrchestrateError):
    """The journal cannot be written or is damaged in its middle; nothing may be sent without it."""

    code = 4


@frozen
class UnfinishedStep:
    """A step whose outcome the journal does not know."""

    op: str
    key: str
    node: str


def _make_journal_write_error(path: Path, error: OSError) -> JournalError:
    return JournalError(
        f"The journal cannot be written: {path}: {error.strerror}\n  next: write another path into cluster.toml: "
        f'[cluster] journal = "..."'
    )


def encode_line(record: Record) -> bytes:
    """The line of one record, with its checksum."""
    body = _ENCODER.encode(record)
    return f"{zlib.crc32(body.encode()):08x} {body}\n".encode()


def parse_line_if_intact(line: bytes) -> Record | None:
    """The record of one line, newline included; None where it is torn or damaged."""
    checksum, _, body = line.rstrip(b"\n").partition(b" ")
    good = line.endswith(b"\n") and checksum == f"{zlib.crc32(body):08x}".encode()
    record: Record | None = json.loads(body) if good else None
    return record


def _parse_and_redact_line(line: bytes) -> Record | None:
    """Parse a line like `parse_line_if_intact`, and redact the secrets that an older version kept in drbdadm's
    output."""
    record = parse_line_if_intact(line)
    return redact_secrets_in_json(record) if record is not None and (b"secret" in line or b"passw" in line) else record


def read_records(path: Path) -> Iterator[Record]:
    """Every whole record of one part; none where there is no file. Raises JournalError for one that cannot be read, and
    for damage anywhere but in the last line."""
    try:
        with path.open("rb") as file:
            for number, line in enumerate(file, 1):
                record = _parse_and_redact_line(line)
                if record is not None:
                    yield record
                elif newer := NEWER_FORMAT_PREFIX.match(line):
                    raise JournalError(
                        f"A newer orchestrate wrote to the journal: {path}, line {number} has format "
                        f"{newer[1].decode()}, and this version knows 1\n"
                        "  next: use the newer version"
                    )
                elif file.read(1):
                    raise JournalError(
                        f"The journal is damaged: {path}, line {number}\n  next: move the file away. The next command "
                        f"starts a new one"
                    )
    except FileNotFoundError:
        return
    except OSError as error:
        raise _make_journal_write_error(path, error) from error


def journal_files(path: Path) -> tuple[Path, ...]:
    """The files of a journal, oldest first. The last one is `path` itself, which may not be there."""
    older = [(int(part.suffix[1:]), part) for part in path.parent.glob(f"{path.name}.*") if part.suffix[1:].isdecimal()]
    return (*(part for _, part in sorted(older) if not _is_same_file(path, part)), path)


def _is_same_file(path: Path, part: Path) -> bool:
    """Whether both names lead to one file. A journal has two names if its run was killed in the middle of a
    rotation."""
    return path.exists() and path.samefile(part)


def all_records(path: Path) -> Iterator[Record]:
    """Every record of all parts, oldest first, each once."""
    for older, part in enumerate(journal_files(path)):
        yield from _skip_copied_records(read_records(part), first=not older)


def _skip_copied_records(records: Iterable[Record], *, first: bool) -> Iterator[Record]:
    """Yield the records that are in no older part. `first`: no older part exists, perhaps because it was moved away."""
    for record in records:
        if not record.pop(COPIED_KEY, False) or first:
            yield record


def records_newest_first(path: Path) -> Iterator[Record]:
    """Every record of all parts, newest first, each once. Reads no more than it is asked for."""
    found = journal_files(path)
    for part in reversed(found):
        yield from _skip_copied_records(_file_records_reversed(part), first=part is found[0])


def _file_records_reversed(part: Path) -> Iterator[Record]:
    """The records of one part, newest first."""
    for number, line in enumerate(_lines_from_end(part)):
        record = _parse_and_redact_line(line)
        if record is not None:
            yield record
        elif number or NEWER_FORMAT_PREFIX.match(line):  # the last line may be torn
            deque(read_records(part), 0)  # says which line it is


def _lines_from_end(part: Path) -> Iterator[bytes]:
    try:
        with part.open("rb") as file:
            at, rest = file.seek(0, os.SEEK_END), b""
            while at:
                size = min(at, TAIL_READ_BYTES)
                at = file.seek(at - size)
                first, *lines = (file.read(size) + rest).splitlines(keepends=True)
                yield from reversed(lines)
                rest = first
            if rest:
                yield rest
    except FileNotFoundError:
        return
    except OSError as error:
        raise _make_journal_write_error(part, error) from error


def unfinished_steps(path: Path) -> tuple[UnfinishedStep, ...]:
    """Steps whose outcome no run knows. Each run closes those that it finds, so they are near the end."""
    return intents_without_outcome(reversed(tuple(islice(_file_records_reversed(path), TAIL_RECORDS))))


def intents_without_outcome(records: Iterable[Record]) -> tuple[UnfinishedStep, ...]:
    """Intents without an outcome, oldest first."""
    found: dict[str, UnfinishedStep] = {}
    for record in records:
        if record["kind"] == "intent":
            found[record["op"]] = UnfinishedStep(record["op"], record["key"], record["node"])
        elif record["kind"] == "outcome":
            found.pop(record["op"], None)
    return tuple(found.values())


def close_unfinished_steps(journal: Journal) -> tuple[UnfinishedStep, ...]:
    """Write an outcome "unknown" for each step that an interrupted run left open, so that it is reported only once.
    Returns these steps. Steps of a run that is still at work are left to it.

    If the disk is full, they stay open: a supervisor has to watch all the same, and a run ends at its next record."""
    left = intents_without_outcome(journal.past)
    if left:
        at_work = {
            one["run"]
            for one in journal.past
            if one["kind"] == "run" and is_other_live_local_holder(one.get("holder", ""))
        }
        left = intents_without_outcome(one for one in journal.past if one.get("run") not in at_work)
    if left:
        why = "the run was interrupted before it had the answer; the next one looked at the nodes"
        records = (
            {"kind": "outcome", "op": one.op, "key": one.key, "node": one.node, "said": "unknown", "why": why}
            for one in left
        )
        journal.write(*records, note=True)
    return left


def records_kept_after_rotation(records: Iterable[Record], since: float) -> Iterator[Record]:
    """Yield the records that later runs need, in their order. These are the records that KEEP_LATEST_BY_KIND names,
    steps without an outcome, steps that discarded something, and all steps from the time `since` on. Of a consent that
    was written again, the first record is kept, because the recovery began with it."""
    kept: dict[tuple[Any, ...], Record] = {}
    for record in records:
        kind = record["kind"]
        if kind in KEEP_LATEST_BY_KIND:
            about = kind, *(record.get(name) for name in KEEP_LATEST_BY_KIND[kind])
        elif kind in ("intent", "outcome", "run"):
            about = kind, record["run" if kind == "run" else "op"]
            is_discard = record.get("key", "").startswith(DISCARDS)
            if kind != "intent" and record["at"] < since and not is_discard:
                kept.pop(("intent", record.get("op")), None)
                continue
        else:
            continue
        if kind == "consent" and about in kept and kept[about]["token"] == record["token"]:
            continue
        kept.pop(about, None)  # its place is that of the last one
        kept[about] = record
    yield from kept.values()


def last_known_identifiers(records: Iterable[Record]) -> tuple[tuple[str, str, Identifiers], ...]:
    """The last identifiers of each side that any run saw: resource, node, identifiers."""
    known = [record for record in records if record["kind"] == "known"]
    found = {
        (record["resource"], record["node"]): Identifiers.parse_without_flags(record["identifiers"]) for record in known
    }
    return tuple((resource, node, identifiers) for (resource, node), identifiers in found.items())


class Journal:
    """An open journal, to be used as a context manager. When `write` returns, the record is on disk, except for notes.
    `trouble`: why the last record could not be written. `on_written` is told of each record, with its time."""

    def __init__(self, path: Path, clock: Callable[[], float]) -> None:
        self._clock = clock
        self.path = path
        self.trouble = ""
        self.on_written: Callable[[Record], None] | None = None
        self._full = FULL
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            self._file = self._open_file()
            self._rotate_if_full()
            self._lock_current_file(fcntl.LOCK_EX)  # else a record that another run is just writing would look torn
            try:
                self.past: tuple[Record, ...] = tuple(read_records(path))
                self._truncate_torn_line()
            finally:
                self._unlock()
        except OSError as error:
            raise _make_journal_write_error(path, error) from error

    def _open_file(self) -> int:
        return os.open(self.path, os.O_RDWR | os.O_CREAT | os.O_APPEND, 0o600)

    def drop_loaded_records(self) -> None:
        """Free the records that were read at the start. A supervisor keeps its journal open for months."""
        self.past = ()

    def _truncate_torn_line(self) -> None:
        size = os.fstat(self._file).st_size
        tail = os.pread(self._file, min(size, 1 << 20), max(0, size - (1 << 20)))
        if tail and not tail.endswith(b"\n"):
            os.ftruncate(self._file, size - (len(tail) - tail.rfind(b"\n") - 1))

    def write(self, *records: Record, sync: bool = True, note: bool = False) -> None:
        """Append records and fsync once. Raises JournalError (disk full, file gone). Without `sync` they wait for the
        next fsync: they mean nothing without what follows. A `note` does, too, and is lost where it cannot be written:
        what it tells of has happened, and nothing is decided by it."""
        records = tuple({"at": round(self._clock(), 3), **record} for record in records)
        try:
            self._append(records, sync=sync and not note)
        except JournalError as error:
            self.trouble = str(error)
            if not note:
                raise
        else:
            self.trouble = ""
        if self.on_written is not None:
            for record in records:
                self.on_written(record)

    def _append(self, records: tuple[Record, ...], *, sync: bool) -> None:
        stamped = b"".join(map(encode_line, records))
        try:
            self._lock_current_file(fcntl.LOCK_SH)
            written = os.write(self._file, stamped)
            if written != len(stamped):  # a torn line must not end up in the middle
                os.ftruncate(self._file, os.fstat(self._file).st_size - written)
                raise JournalError(f"The journal cannot be written: {self.path}: the disk is full. No step was sent.")
            if sync:
                os.fsync(self._file)
        except OSError as error:
            raise JournalError(
                f"The journal cannot be written: {self.path}: {error.strerror}. No step was sent."
            ) from error
        finally:
            self._unlock()
        self._rotate_if_full()

    # -- parts ---------------------------------------------------------------------------------------------------------

    def _lock_current_file(self, how: int) -> bool:
        """Lock the newest part so that other runs cannot rotate it, and reopen it if another run has rotated it.
        Returns False if this file system has no locks, in which case no run rotates."""
        while True:
            try:
                fcntl.flock(self._file, how)
                locked = True
            except OSError:
                locked = False
            if self.path.exists() and os.path.samestat(self.path.stat(), os.fstat(self._file)):
                return locked
            self._reopen()

    def _reopen(self) -> None:
        old, self._file = self._file, self._open_file()
        os.close(old)

    def _unlock(self) -> None:
        with suppress(OSError):  # it has no locks, see above
            fcntl.flock(self._file, fcntl.LOCK_UN)

    def _rotate_if_full(self) -> None:
        """Put the journal aside once it is full. If that fails, it goes on growing, which harms nothing: what is wrong
        with it is said by the next write, or when it is opened."""
        if self._file_size() < self._full:
            return
        with suppress(OSError, JournalError):
            # no other run has done it meanwhile
            if self._lock_current_file(fcntl.LOCK_EX) and self._file_size() >= self._full:
                copies = b"".join(
                    encode_line({**one, COPIED_KEY: True})
                    for one in records_kept_after_rotation(read_records(self.path), self._clock() - KEEP_STEPS_SECONDS)
                )
                if len(copies) < self._file_size() / 2:
                    self._rotate(copies)
        self._unlock()
        self._full = max(FULL, 2 * self._file_size())

    def _file_size(self) -> int:
        return os.fstat(self._file).st_size

    def _rotate(self, copies: bytes) -> None:
        """Give the journal its name among the older parts, and let a new one take its place, which is never empty."""
        older = journal_files(self.path)[:-1]
        part = self.path.with_name(f"{self.path.name}.{int(older[-1].suffix[1:]) + 1 if older else 1}")
        part.unlink(missing_ok=True)  # a second name of this file, see `_is_same_file`
        part.hardlink_to(self.path)
        write_atomically(self.path, copies, 0o600)
        self._reopen()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        os.close(self._file)


STATE = Path("/var/lib/orchestrate")


def node_supervisor_journal(cluster: str, state: Path = STATE) -> Path:
    """The journal of a supervisor that runs on a node."""
    return state / "supervisor" / cluster / "journal.jsonl"


def find_journals(own: Path, cluster: str, state: Path = STATE) -> tuple[list[Path], list[Path]]:
    """`own` and the supervisors' journals of this cluster on this machine; and those that this user may not read."""
    found, closed = [own], []
    for path in (state / cluster / "journal.jsonl", node_supervisor_journal(cluster, state)):
        try:
            path.open("rb").close()
        except (FileNotFoundError, NotADirectoryError):
            continue
        except PermissionError:
            closed.append(path)
        else:
            if path.resolve() != own.resolve():
                found.append(path)
    return found, closed
