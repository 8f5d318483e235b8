"""Makes a file `._NAME`."""

import struct

from orchestrator.subjects.move_in.on_node.apple_double import BLANK_FORK

FINDER_INFO = b"TEXTttxt\0\x0c".ljust(32, b"\0")
BLANK = (bytes(16) + BLANK_FORK).ljust(286, b"\0")


def apple_double(finder_info, named, fork=BLANK):
    """As macOS writes it."""
    rows = [(name.encode() + b"\0", value) for name, value in named.items()]
    at, table = 120 + sum((len(name) + 14) // 4 * 4 for name, _ in rows), b""
    for name, value in rows:
        table += (struct.pack(">IIHB", at, len(value), 0, len(name)) + name).ljust((len(name) + 14) // 4 * 4, b"\0")
        at += len(value)
    head = struct.pack(">II16sH6I", 0x00051607, 0x00020000, b"Mac OS X".ljust(16), 2, 9, 50, at - 50, 2, at, len(fork))
    attributes = struct.pack(">2x4s30xH", b"ATTR", len(rows)) + table + b"".join(named.values())
    return head + finder_info + attributes + fork
