"""The line in which a node keeps its last rehearsal: UPTIME CHECKSUM JSON. A sweep reads only the first two words."""

from __future__ import annotations

import json
import zlib
from collections.abc import Sequence
from pathlib import Path

from attrs import astuple

from orchestrator.text.sanitize import sanitize_text
from states.model.installation import FailedTrial, Rehearsal

MOST_FAILURES = 4
"""With these, the line fits into the one page of memory that the file has."""


def format_record(uptime: float, failures: Sequence[FailedTrial], *, complete: bool, changes: int = 0) -> str:
    """Return the record's line, with its newline. `changes`: the count of system changes. It changes the checksum, so
    that the node gets a look."""
    body = json.dumps({"complete": complete, "failures": [astuple(one) for one in failures[:MOST_FAILURES]]})
    return f"{int(uptime)} {zlib.crc32(body.encode(), changes):08x} {body}\n"


def parse_record(line: str, uptime: float) -> Rehearsal:
    """Parse the record's line. An unreadable line gives an incomplete rehearsal with no age."""
    try:
        written, _, body = line.split(" ", 2)
        found = json.loads(body)
        failures = tuple(
            FailedTrial(
                sanitize_text(what),
                sanitize_text(said),
                sanitize_text(task),
                bool(freezes),
                "".join(more[:1]),
                any(more[1:2]),
            )
            for what, said, task, freezes, *more in found["failures"]
        )
        return Rehearsal(uptime - int(written), bool(found["complete"]), failures)
    except (ValueError, TypeError, KeyError):
        return Rehearsal()


def write_record(path: Path, line: str) -> None:
    """Replace the record's file. If /run is full, overwrite the file in place, so that the record can say so. Raises
    OSError."""
    fresh = path.with_suffix(".new")
    try:
        fresh.write_text(line)
        fresh.rename(path)
    except OSError:
        with path.open("r+") as old:
            old.write(line)
