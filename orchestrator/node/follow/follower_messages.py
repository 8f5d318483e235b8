"""Reads the lines that a node's follower prints. Pure. It never raises: a line that it does not know becomes NeedsLook.

The far side is `sweep.sh` and `follow.sh` beside this file; lines of DRBD are those of `drbdsetup events2`, of the logs
those of `dmesg` and `journalctl -o short-monotonic`.
"""

from __future__ import annotations

import math
import re

from attrs import frozen

from orchestrator.drbd.events2 import parse_events2_line
from orchestrator.node.follow.classify_log_lines import NodeLogEvent, classify_log_line
from orchestrator.node.follow.event_streams import DrbdEventReceived


@frozen
class FollowerStarted:
    """The follower has started, and prints everything that it knows. `uptime`: seconds since the node's boot."""

    node: str
    uptime: float
    boot_id: str
    cores: int


@frozen
class Heartbeat:
    """A sign of life, with load averages over 1, 5 and 15 minutes. `sessions`: open SMB sessions, None if they are not
    counted. `activity`: it grows while smbd does not sleep, and on a node with a firewall by one with each process
    that another program starts. None if it is not counted."""

    node: str
    uptime: float
    averages: tuple[float, float, float]
    sessions: int | None
    activity: int | None = None


@frozen
class OtherSupervisorFound:
    """Another supervisor watches this node already. `who`: see `describe_this_run`; "" for a version that does not
    say."""

    node: str
    holder: str
    who: str = ""


@frozen
class LeaseChanged:
    """The holder of a node's lease has changed. `holder`: "" if the lease is free."""

    node: str
    holder: str
    epoch: int


@frozen
class MaintenanceMarkChanged:
    """The node's maintenance mark, its first line; "" without one."""

    node: str
    text: str


@frozen
class ProcDrbdLine:
    """A line of /proc/drbd. `minor` None: a line about the module itself, "absent" or its version, and which
    minors there are."""

    node: str
    minor: int | None
    text: str


@frozen
class NeedsLook:
    """Something outside DRBD has changed, and only a look shows what. `what`: units, mounts, locks, fence, PROBE or
    UNREADABLE."""

    node: str
    what: str
    text: str


@frozen
class KernelTroubleLogged:
    """A line of the kernel log that reports trouble."""

    node: str
    trouble: NodeLogEvent


@frozen
class StreamBroken:
    """The connection to a follower broke, so events were missed. `unreachable`: the node certainly cannot be reached
    now. `late`, `inconclusive`: as in `NodeFacts`."""

    node: str
    why: str
    unreachable: bool = False
    overflow: bool = False
    late: bool = False
    inconclusive: bool = False


@frozen
class UnparsedDrbdLine:
    """A line of DRBD that is parsed later."""

    node: str
    text: str


FollowerMessage = (
    DrbdEventReceived
    | FollowerStarted
    | Heartbeat
    | OtherSupervisorFound
    | LeaseChanged
    | MaintenanceMarkChanged
    | ProcDrbdLine
    | NeedsLook
    | KernelTroubleLogged
    | StreamBroken
)
UNREADABLE = "unreadable"
KEPT_CHARACTERS = 200
"""Characters of such a line that are kept."""
MAX_LINE_CHARACTERS = 4096
"""Characters of a line of DRBD that are parsed later. Real ones have some 200."""
PROBE = "probe"
NEEDS_LOOK_KINDS = ("units", "mounts", "locks", "fence", "on-node", "job", "events-ended", PROBE)


ADDRESS_DELETED, ADDRESS_ADDED = "address-deleted", "address-added"
ADDRESS_LINE = re.compile(r"(?P<deleted>Deleted )?\d{1,10}: \S{1,40} +inet6? (?P<address>[0-9a-f.:]{1,45})")
"""A line of `ip -o monitor address`."""


def wrap_unparsed_drbd_line(node: str, line: str) -> UnparsedDrbdLine | None:
    """Wrap a line of DRBD, to parse it when the cluster has time for it. None for any other line."""
    return (
        None
        if line.startswith(("==", "[")) or ADDRESS_LINE.match(line)
        else UnparsedDrbdLine(node, line[:MAX_LINE_CHARACTERS])
    )


def parse_follower_line(node: str, line: str) -> FollowerMessage | None:
    """Parse one line of a follower. None if it says nothing; NeedsLook if it cannot be read."""
    if line.startswith("=="):
        return _parse_follower_status_line(node, line[2:]) or NeedsLook(node, UNREADABLE, line[:KEPT_CHARACTERS])
    if line.startswith("["):
        trouble = classify_log_line(line)
        return None if trouble is None else KernelTroubleLogged(node, trouble)
    if address := ADDRESS_LINE.match(line):
        return NeedsLook(node, ADDRESS_DELETED if address["deleted"] else ADDRESS_ADDED, address["address"])
    event = parse_events2_line(line)
    if event is not None:
        return DrbdEventReceived(node, event)
    return None if line.split()[-2:] in ([], ["exists", "-"]) else NeedsLook(node, UNREADABLE, line[:KEPT_CHARACTERS])


def _parse_follower_status_line(node: str, line: str) -> FollowerMessage | None:
    name, _, rest = line.partition(" ")
    words = rest.split()
    if name in NEEDS_LOOK_KINDS:
        return NeedsLook(node, name, rest.strip())
    if name == "beat" and len(words) == 6:
        one, five, fifteen = (_float_or_zero(word) for word in words[1:4])
        sessions, activity = (int(word) if _is_whole_number(word) else None for word in words[4:])
        return Heartbeat(node, _float_or_zero(words[0]), (one, five, fifteen), sessions, activity)
    if name == "lease" and len(words) == 2:
        return LeaseChanged(
            node, "" if words[0] == "-" else words[0], int(words[1]) if _is_whole_number(words[1]) else 0
        )
    if name == "drbd" and words:
        return _parse_proc_drbd_line(node, words, rest)
    if name == "following" and len(words) == 3:
        return FollowerStarted(
            node, _float_or_zero(words[0]), words[1], max(1, int(words[2])) if _is_whole_number(words[2]) else 1
        )
    if name == "watching-held" and words:
        return OtherSupervisorFound(node, words[0], " ".join(words[1:]))
    return MaintenanceMarkChanged(node, rest.strip()) if name == "maintenance" else None


def _parse_proc_drbd_line(node: str, words: list[str], text: str) -> ProcDrbdLine | None:
    if words[0] in ("absent", "version"):
        return ProcDrbdLine(node, None, text)
    minor = words[0].removesuffix(":")
    return ProcDrbdLine(node, int(minor), text) if _is_whole_number(minor) else None


def _is_whole_number(word: str) -> bool:
    return word.isascii() and word.isdecimal() and len(word) < 16


def _float_or_zero(word: str) -> float:
    """Parse a number in a line. Return 0 if the word is no finite number, because no decision depends on it."""
    try:
        value = float(word)
    except ValueError:
        return 0.0
    return value if math.isfinite(value) else 0.0
