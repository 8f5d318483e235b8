"""Bytes to lines, bounded. Pure."""

from __future__ import annotations

from orchestrator.text.sanitize import decode_and_sanitize

MAX_LINE_BYTES = 256 * 1024


class LineSplitter:
    """Collects bytes and gives out whole lines, without their line ends; a line longer than MAX_LINE_BYTES is cut
    there.

    Bytes that are not UTF-8 become U+FFFD: a tool's garbage must not end the watch.
    """

    def __init__(self) -> None:
        self._rest = b""

    def feed(self, data: bytes) -> list[str]:
        *whole, rest = (self._rest + data).split(b"\n")
        while len(rest) > MAX_LINE_BYTES:
            whole.append(rest[:MAX_LINE_BYTES])
            rest = rest[MAX_LINE_BYTES:]
        self._rest = rest
        return [decode_and_sanitize(line.removesuffix(b"\r")) for line in whole]

    def flush_partial_line(self) -> list[str]:
        """What came after the last line end, if anything did."""
        rest, self._rest = self._rest, b""
        return [decode_and_sanitize(rest)] if rest else []
