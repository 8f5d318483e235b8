"""Reads whether DRBD itself says that a resync has stopped advancing. Pure."""

from __future__ import annotations

import re

from orchestrator.drbd.proc_drbd import lines_of_minor

STALLED_AFTER_MS = 180_000
"""After this time without progress DRBD 8 prints "(stalled)". DRBD 9 only tells the time."""


def is_resync_stalled(proc: str, minor: int, progress: str, volume: int) -> bool:
    """`proc`: /proc/drbd. `progress`: the lines "volume" and "rs-dt1-ms" of DRBD 9's `drbdsetup status --json`."""
    idle = re.findall(rf'"volume": {volume},\s*"rs-dt1-ms": ([0-9]{{1,18}})', progress)
    return "(stalled)" in (lines_of_minor(proc, minor) or "") or any(int(ms) > STALLED_AFTER_MS for ms in idle)
