"""Finds blocks that DRBD 9 no longer marks, although the two sides differ there. Pure.

When the two connect again and their identifiers are equal, DRBD copies nothing and forgets what was marked ("no-sync by
rule=reconnected", "cleared bm UUID and bitmap"). A write that failed for want of quorum is such a mark: it is on the
Primary's disk alone.
"""

from __future__ import annotations

import re

from states.machines.resource_pair import EXTENT_KIB

BLOCK_KIB = 4
EXTENT_BLOCKS = EXTENT_KIB // BLOCK_KIB
CRASHED_PRIMARY, RECONNECT, LOST_QUORUM = 0x2, 0x100, 0x400
"""Flags of a side in a handshake (drbd_protocol.h). RECONNECT: it has been up since the two were last connected."""
MARKED = re.compile(r": (?:self|peer) ([0-9A-F]+)[0-9A-F:]* bits:(\d+)(?: flags:([0-9A-F]+))?")
UUID_COMPARE_RESULT = re.compile(r"uuid_compare\(\)=([\w-]+)")


def kib_lost_from_bitmap(log: str) -> int:
    """KiB that may differ unseen, from the kernel's lines about one volume; 0 after a verify that came to its end."""
    sides, lost = list[tuple[int, int, int]](), 0
    for line in log.splitlines():
        found, answer = MARKED.search(line), UUID_COMPARE_RESULT.search(line)
        if found is not None:
            sides.append((int(found[2]), int(found[1], 16), int(found[3] or "0", 16)))
        elif answer is not None:
            if sides and answer[1] == "no-sync" and "just-created" not in line:  # two new disks are copied next
                lost += _blocks_that_may_differ(min(sides), max(sides)) * BLOCK_KIB
            sides = []
        elif "Online verify done" in line and "skipped" not in line:
            lost = 0
    return lost


def _blocks_that_may_differ(fewer: tuple[int, int, int], more: tuple[int, int, int]) -> int:
    """Blocks that may differ. Each side: its marked blocks, its current identifier (odd on a Primary), and its flags.

    A Secondary that lost its power marks its activity log. That means nothing if the Primary stayed up and has marked
    no write for it."""
    idle_primary = fewer[0] == 0 and fewer[1] & 1 and fewer[2] & RECONNECT
    booted_secondary = more[0] % EXTENT_BLOCKS == 0 and not more[2] & (CRASHED_PRIMARY | RECONNECT | LOST_QUORUM)
    return 0 if idle_primary and booted_secondary else more[0]
