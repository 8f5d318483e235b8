"""Appends Samba's reports to the file from which the guard makes the audit log."""

from __future__ import annotations

import os

from orchestrator.subjects.flusher.on_node import settings

MOST_SPOOLED_BYTES = 16 << 20
"""The spool is in memory. Its reader frees what it has read."""
MOST_HELD_LINES = 500


class SpoolWriter:
    """Keeps the order of the lines. Raises OSError."""

    def __init__(self) -> None:
        self._held: list[bytes] = []

    def hold(self, line: bytes) -> None:
        """Append a line together with later ones, because it only helps to explain those."""
        self._held.append(line)
        if len(self._held) >= MOST_HELD_LINES:
            self._write_held()

    def append(self, line: bytes) -> None:
        """Append a line now."""
        self._held.append(line)
        self._write_held()

    def _write_held(self) -> None:
        lines, self._held = self._held, []
        spool = os.open(settings.SPOOL_FILE, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
        try:
            if os.fstat(spool).st_blocks * 512 < MOST_SPOOLED_BYTES:
                os.write(spool, b"".join(one.rstrip(b"\n") + b"\n" for one in lines))
        finally:
            os.close(spool)
