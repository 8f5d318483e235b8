"""Reads lines of the kernel log and of the journal that a node's follower passes on. Pure.

`dmesg` prints `[ 612.014105] TEXT`, `journalctl -o short-monotonic` `[ 612.014105] HOST UNIT[PID]: TEXT`. The
texts are those of Linux 6.1 (fs/gfs2/util.c, fs/dlm, fs/ext4, fs/jbd2, fs/xfs, fs/btrfs, kernel/hung_task.c,
block/blk-core.c, DRBD 8.4 and 9), of corosync 3.1.7, dlm 4.2.0 and systemd 252.

A line starts a look and is kept as evidence. It never changes a state.
"""

from __future__ import annotations

import re
from enum import Enum

from attrs import frozen

from orchestrator.drbd.connection_log import STAMP

MAX_LINE_CHARACTERS = 400
"""Characters of a line that are kept."""


class LogEventKind(Enum):
    """What a line is about."""

    __hash__ = object.__hash__

    WITHDRAW = "GFS2 withdrew"
    SPLIT_BRAIN = "split brain"
    HUNG_TASK = "hung task"
    IO_ERROR = "IO error"
    FILE_SYSTEM = "file system"
    LOCKS = "lock manager"
    MEMBERSHIP = "membership"
    UNIT = "systemd unit"
    MEMORY = "out of memory"
    PEER_SILENT = "silent peer"


@frozen
class NodeLogEvent:
    """One line. `uptime`: the node's when it was written, seconds."""

    kind: LogEventKind
    uptime: float
    text: str


KINDS: tuple[tuple[re.Pattern[str], LogEventKind], ...] = tuple(
    (re.compile(pattern), kind)
    for pattern, kind in (
        (r"about to withdraw this file system|withdrawn|File system withdrawn", LogEventKind.WITHDRAW),
        (r"Split-Brain detected|helper command: /sbin/drbdadm (?:initial-)?split-brain", LogEventKind.SPLIT_BRAIN),
        (r"task .* blocked for more than \d+ seconds", LogEventKind.HUNG_TASK),
        (
            r"I/O error|IO ERROR|Local IO failed|IO error sector|lost async page write|Medium Error",
            LogEventKind.IO_ERROR,
        ),
        (
            r"Aborting journal on device|Remounting filesystem read-only|Shutting down filesystem|has been shut down"
            r"|shut down requested|forced readonly",
            LogEventKind.FILE_SYSTEM,
        ),
        (
            r"dlm user daemon left|no userland control daemon|abandoned lockspace|fence (?:request|result|status) ",
            LogEventKind.LOCKS,
        ),
        (r"\[(?:QUORUM|TOTEM|KNET|CFG|MAIN) *\] ?(?!.*[Cc]onfigur(?:ing|ed) link)", LogEventKind.MEMBERSHIP),
        (r"\.service: (?:Main process exited|Failed|Deactivated|Succeeded|Scheduled restart)", LogEventKind.UNIT),
        (r"systemd\[1\]: (?:Started|Stopped|Stopping) ", LogEventKind.UNIT),
        (r"Out of memory: Kill|oom-kill:|Killed process \d+", LogEventKind.MEMORY),
        (r"PingAck did not arrive in time", LogEventKind.PEER_SILENT),
    )
)
"""Patterns, each with what it announces. The first match counts."""


def classify_log_line(line: str) -> NodeLogEvent | None:
    """What a line announces; None if it is not relevant."""
    stamp = STAMP.match(line)
    if stamp is None:
        return None
    words = stamp[2]
    for pattern, kind in KINDS:
        if pattern.search(words):
            return NodeLogEvent(kind, float(stamp[1]), words[:MAX_LINE_CHARACTERS])
    return None
