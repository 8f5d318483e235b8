"""The history that a supervisor keeps beside its journal, in lines like the journal's.

The file has two parts of FULL_BYTES at most. Nothing is decided by a history, so a damaged line is skipped.
"""

from __future__ import annotations

import os
from collections.abc import Iterable
from pathlib import Path

from orchestrator.run.journal import encode_line, parse_line_if_intact
from orchestrator.text.sanitize import CONTROL
from states.subjects.history.records import HistoryRecord, SignOfLife, record_from_json, record_to_json

FULL_BYTES = 1 << 20
"""Some 5,000 records, or 300 incidents."""


def _printable(text: str) -> str:
    return CONTROL.sub("\ufffd", text.encode(errors="replace").decode()).replace("\n", " ")


def as_stored(record: HistoryRecord) -> HistoryRecord | None:
    """The record as every reader will get it, so that its copies are equal."""
    return record_from_json(record_to_json(record), _printable)


def encode_history(records: Iterable[HistoryRecord]) -> bytes:
    """One line for each record."""
    return b"".join(encode_line(record_to_json(one)) for one in records)


def parse_history(data: bytes) -> list[HistoryRecord]:
    """The records of all lines that are whole, and that this version understands."""
    return [record for line in data.splitlines(keepends=True) if (record := _parse_line(line)) is not None]


def _parse_line(line: bytes) -> HistoryRecord | None:
    try:
        found = parse_line_if_intact(line)
    except (ValueError, RecursionError):  # the checksum is right, and the rest is no JSON
        return None
    return record_from_json(found, _printable) if isinstance(found, dict) else None


def history_paths(journal: Path) -> tuple[Path, Path, Path]:
    """The older part, the newer part, and the file with the supervisor's last sign of life."""
    return journal.with_suffix(".history.old"), journal.with_suffix(".history"), journal.with_suffix(".alive")


def read_history(journal: Path) -> list[HistoryRecord]:
    """All records beside a journal; none if there are no files. Raises OSError."""
    found = []
    for path in history_paths(journal):
        try:
            found += parse_history(path.read_bytes())
        except FileNotFoundError:
            continue
    return found


def append_history(journal: Path, records: Iterable[HistoryRecord]) -> None:
    """Add records, without waiting for the disk. Raises OSError."""
    older, newer, _ = history_paths(journal)
    if newer.exists() and newer.stat().st_size >= FULL_BYTES:
        newer.replace(older)
    with open(newer, "a+b", opener=_open_for_owner) as file:
        size = file.tell()
        torn = size > 0 and os.pread(file.fileno(), 1, size - 1) != b"\n"
        file.write(b"\n" * torn + encode_history(records))


def write_sign_of_life(journal: Path, sign: SignOfLife) -> None:
    """Overwrite the last one in place, so that a reader always finds a line. Raises OSError."""
    handle = _open_for_owner(str(history_paths(journal)[2]), os.O_WRONLY | os.O_CREAT)
    try:
        os.write(handle, encode_history((sign,)))
    finally:
        os.close(handle)


def flush_history(journal: Path) -> None:
    """Wait until all of it is on the disk. Raises OSError."""
    for path in history_paths(journal)[1:]:
        if path.exists():
            with path.open("rb") as file:
                os.fdatasync(file.fileno())


def _open_for_owner(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)
