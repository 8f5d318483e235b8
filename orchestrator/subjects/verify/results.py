"""What verifies have found so far: `orchestrate verify` writes it into the journal, `status` and the supervisor read it
there."""

from __future__ import annotations

import os
from pathlib import Path

from attrs import define, field

from orchestrator.run.journal import parse_line_if_intact
from states.subjects.verify.rules import VerifyResult

VERIFIED_RECORD_MARKER = b'"verified"'


@define
class VerifyResultReader:
    """`last`: of each resource the last verify that came to its end. Reads on where it had stopped."""

    path: Path
    last: dict[str, VerifyResult] = field(factory=dict)
    _offset: int = 0
    _inode: int = 0

    def read_new_records(self) -> None:
        """Take in what the journal has by now; a line that is still being written waits for the next time. Raises
        OSError."""
        if not self.path.exists():
            return
        with self.path.open("rb") as file:
            now = os.fstat(file.fileno())
            if now.st_ino != self._inode or now.st_size < self._offset:
                # a run has put the journal aside, or somebody has moved it away
                self._inode, self._offset = (
                    now.st_ino,
                    0,
                )
            file.seek(self._offset)
            for line in file:
                if not line.endswith(b"\n"):
                    return
                self._offset += len(line)
                record = parse_line_if_intact(line) if VERIFIED_RECORD_MARKER in line else None
                if record is not None and record["kind"] == "verified" and record["finished"]:
                    self.last[record["resource"]] = VerifyResult(
                        record["resource"], record["at"], record["node"], record["blocks"], record.get("generation", "")
                    )
