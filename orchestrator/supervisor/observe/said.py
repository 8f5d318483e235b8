"""Reads the lines that a node's follower prints. Pure. It never raises: a line that it does not know becomes NeedsLook.

The far side is `sweep.sh` and `follow.sh` beside this file; lines of DRBD are those of `drbdsetup events2`, of the logs
those of `dmesg` and `journalctl -o short-monotonic`.
"""

from __future__ import annotations

import math

from attrs import frozen

from orchestrator.probes.events2 import parse_line
from orchestrator.probes.kernel_events import Trouble, read_log_line
from orchestrator.run.streams import EventLine


@frozen
class Following:
    """The follower has started, and prints everything that it knows. `uptime`: seconds since the node's boot."""

    node: str
    uptime: float
    boot_id: str
    cores: int


@frozen
class Beat:
    """A sign of life, with load averages over 1, 5 and 15 minutes. `sessions`: open SMB sessions, None if they are not counted."""

    node: str
    uptime: float
    averages: tuple[float, float, float]
    sessions: int | None


@frozen
class WatchedBy:
    """Another supervisor watches this node already. `who`: see `who_we_are`; "" for a version that does not say."""

    node: str
    holder: str
    who: str = ""


@frozen
class Leased:
    """The holder of a node's lease has changed. `holder`: "" if the lease is free."""

    node: str
    holder: str
    epoch: int


@frozen
class Marked:
    """The node's maintenance mark, its first line; "" without one."""

    node: str
    text: str


@frozen
class DrbdSeen:
    """A line of /proc/drbd. `minor` None: a line about the module itself, "absent" or its version, and which
    minors there are."""

    node: str
    minor: int | None
    text: str


@frozen
class NeedsLook:
    """Something outside DRBD has changed, and only a look shows what. `what`: units, mounts, locks, fence, PROBE or UNREADABLE."""

    node: str
    what: str
    text: str


@frozen
class Logged:
    """A line of the kernel log that reports trouble."""

    node: str
    trouble: Trouble


@frozen
class Gap:
    """The connection to a follower broke, so events were missed. `unreachable`: the node certainly cannot be reached now."""

    node: str
    why: str
    unreachable: bool = False
    overflow: bool = False


@frozen
class Unread:
    """A line of DRBD that is parsed later."""

    node: str
    text: str


Said = EventLine | Following | Beat | WatchedBy | Leased | Marked | DrbdSeen | NeedsLook | Logged | Gap
UNREADABLE = "unreadable"
KEPT = 200
"""Characters of such a line that are kept."""
LONGEST = 4096
"""Characters of a line of DRBD that are parsed later. Real ones have some 200."""
PROBE = "probe"
STIRRERS = ("units", "mounts", "locks", "fence", "events-ended", PROBE)


def put_off(node: str, line: str) -> Unread | None:
    """Wrap a line of DRBD, to parse it when the cluster has time for it. None for any other line."""
    return None if line.startswith(("==", "[")) else Unread(node, line[:LONGEST])


def read_line(node: str, line: str) -> Said | None:
    """Parse one line of a follower. None if it says nothing; NeedsLook if it cannot be read."""
    if line.startswith("=="):
        return _ours(node, line[2:]) or NeedsLook(node, UNREADABLE, line[:KEPT])
    if line.startswith("["):
        trouble = read_log_line(line)
        return None if trouble is None else Logged(node, trouble)
    event = parse_line(line)
    if event is not None:
        return EventLine(node, event)
    return None if line.split()[-2:] in ([], ["exists", "-"]) else NeedsLook(node, UNREADABLE, line[:KEPT])


def _ours(node: str, line: str) -> Said | None:
    name, _, rest = line.partition(" ")
    words = rest.split()
    if name in STIRRERS:
        return NeedsLook(node, name, rest.strip())
    if name == "beat" and len(words) == 5:
        one, five, fifteen = (_number(word) for word in words[1:4])
        return Beat(node, _number(words[0]), (one, five, fifteen), int(words[4]) if _whole(words[4]) else None)
    if name == "lease" and len(words) == 2:
        return Leased(node, "" if words[0] == "-" else words[0], int(words[1]) if _whole(words[1]) else 0)
    if name == "drbd" and words:
        return _drbd(node, words, rest)
    if name == "following" and len(words) == 3:
        return Following(node, _number(words[0]), words[1], max(1, int(words[2])) if _whole(words[2]) else 1)
    if name == "watching-held" and words:
        return WatchedBy(node, words[0], " ".join(words[1:]))
    return Marked(node, rest.strip()) if name == "maintenance" else None


def _drbd(node: str, words: list[str], text: str) -> DrbdSeen | None:
    if words[0] in ("absent", "version"):
        return DrbdSeen(node, None, text)
    minor = words[0].removesuffix(":")
    return DrbdSeen(node, int(minor), text) if _whole(minor) else None


def _whole(word: str) -> bool:
    return word.isascii() and word.isdecimal() and len(word) < 16


def _number(word: str) -> float:
    """A number in a line. 0 if it is none, because nothing is decided by it."""
    try:
        value = float(word)
    except ValueError:
        return 0.0
    return value if math.isfinite(value) else 0.0
