"""Reads what DRBD itself says of a resync: its rate, and whether it has stopped advancing. Pure."""

from __future__ import annotations

import re

from orchestrator.drbd.proc_drbd import lines_of_minor

STALLED_AFTER_MS = 180_000
"""After this time without progress DRBD 8 prints "(stalled)". DRBD 9 only tells the time."""


def is_resync_stalled(proc: str, minor: int, progress: str, volume: int) -> bool:
    """`proc`: /proc/drbd. `progress`: the lines "volume" and "rs-..." of DRBD 9's `drbdsetup status --json`."""
    idle = re.findall(rf'"volume": {volume},[^v]*"rs-dt1-ms": ([0-9]{{1,18}})', progress)
    return "(stalled)" in (lines_of_minor(proc, minor) or "") or any(int(ms) > STALLED_AFTER_MS for ms in idle)


def parse_resync_rate(proc: str, minor: int, progress: str, volume: int) -> int | None:
    """KiB per second over the last 20 s or so, from the same texts. None if DRBD names no rate."""
    lines = lines_of_minor(proc, minor) or ""
    if "cs:Sync" in lines and (speed := re.search(r" speed: ([0-9][0-9,]{0,23}) ", lines)):
        return int(speed[1].replace(",", ""))
    number = "([0-9]{1,18})"
    marks = re.findall(rf'"volume": {volume},\s*"rs-dt0-ms": {number},\s*"rs-db0-sectors": {number}', progress)
    return max((int(sectors) * 500 // int(ms) for ms, sectors in marks if int(ms)), default=None)
