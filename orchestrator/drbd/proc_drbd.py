"""Reads /proc/drbd: the state of each device, what it says of a resync, and a follower's lines as events."""

from __future__ import annotations

import re
from functools import lru_cache

from orchestrator.drbd.events2 import DrbdEvent, as_unconfigured
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import ConnectionState, DiskState, ReplicationState, Role

# `/proc/drbd` of 8.0 to 8.4: one read says role, disks, connection and out-of-sync of every minor, without a fork.
#
# Format: kernel `drbd_proc.c` as captured (`1: cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate C r-----`, then
# a line with `oos:` in KiB, and one or two with the progress of a copy). 8.0 has `st:` for `ro:` and no `oos:`; a
# StandAlone minor has no letter for the protocol; some kernels lack the line break before `finish:`. DRBD 9 prints
# only its version there.


CONNECTION = {"WFConnection": "Connecting", "WFReportParams": "Connecting"}
"""States that 8.x names differently than events2. WFReportParams: the handshake is under way."""
KEEPS_MINORS = re.compile(r"^version: 8\.[0-3]\.", re.MULTILINE)
"""Up to 8.3, a minor that was configured once is listed as Unconfigured for ever. It counts as unknown to the
kernel."""


def parse_proc_drbd(text: str, minor: int, side: ResourceOnNode) -> ResourceOnNode:
    """A side from its minor's lines. No line: the kernel does not know the minor."""
    lines = lines_of_minor(text, minor)
    if lines is None:
        return as_unconfigured(side)
    word = re.match(r"cs:(\S+)", lines)
    if word is not None and word[1] == "Unconfigured":
        return as_unconfigured(side) if KEEPS_MINORS.search(text) else as_unconfigured(side).changed(configured=True)
    roles = re.match(
        r"cs:(\w+) (?:ro|st):(\w+)/(\w+) ds:(\w+)/(\w+) +(?:[ABC] +)?([rs])[-a-zA-Z]*$", lines, re.MULTILINE
    )
    if roles is None:
        return side
    connection, replication = parse_connection_state(roles[1])
    return side.changed(
        configured=True,
        role=Role.parse_or_unknown(roles[2]),
        peer_role=Role.parse_or_unknown(roles[3]),
        disk=DiskState.parse_or_unknown(roles[4]),
        peer_disk=DiskState.parse_or_unknown(roles[5]),
        suspended=roles[6] == "s",
        connection=connection,
        replication=replication,
        out_of_sync=_out_of_sync_kib(lines, side),
    )


def lines_of_minor(text: str, minor: int) -> str | None:
    """The lines of one minor, without `MINOR: `; None if the kernel has no such minor."""
    return _split_by_minor(text).get(minor)


@lru_cache(4)
def _split_by_minor(text: str) -> dict[int, str]:
    """The lines of each minor. The result is kept, because every resource of a look asks for its own."""
    found = re.finditer(r"^ *([0-9]{1,9}): (cs:.*(?:\n(?! *[0-9]+: cs:).*)*)", text, re.MULTILINE)
    return {int(one[1]): one[2] for one in reversed(list(found))}


def _out_of_sync_kib(lines: str, side: ResourceOnNode) -> int | None:
    """KiB out of sync. 8.0 counts only during a resync."""
    dirty = re.search(r"\boos:([0-9]{1,18})\b", lines)
    if dirty is not None:
        return int(dirty[1])
    copying = re.search(r"\[[=>.]*\] sync'ed: *[0-9.]+% \(([0-9]{1,15})/[0-9]{1,15}\)([KM]?)\s*finish: ", lines)
    return side.out_of_sync if copying is None else int(copying[1]) * (1024 if copying[2] == "M" else 1)


def parse_connection_state(word: str) -> tuple[ConnectionState, ReplicationState]:
    """Connection and replication state. DRBD 8.x has one word for both."""
    if word == "Connected":
        return ConnectionState.CONNECTED, ReplicationState.ESTABLISHED
    replication = ReplicationState.parse_or_unknown(word)
    if replication not in (ReplicationState.UNKNOWN, ReplicationState.OFF, ReplicationState.ESTABLISHED):
        return ConnectionState.CONNECTED, replication
    return ConnectionState.parse_or_unknown(CONNECTION.get(word, word)), ReplicationState.OFF


# Turns a follower's lines of /proc/drbd into the events that `drbdsetup events2` would print. Pure.
#
# A line is the first one of a minor, with its `oos:` at the end: `1: cs:Connected ro:Primary/Secondary
# ds:UpToDate/UpToDate C r----- oos:0`. If events2 runs too, only the counter is used, because a state from this
# slower channel could undo a newer one.


OUT_OF_SYNC = re.compile(r" oos:(\d{1,15})$", re.ASCII)


def out_of_sync_event(resource: str, text: str, volume: int = 0) -> DrbdEvent | None:
    """The KiB out of sync, as an event; None if the line does not say."""
    dirty = OUT_OF_SYNC.search(text)
    return (
        None
        if dirty is None
        else _make_change_event("peer-device", resource, ("volume", str(volume)), ("out-of-sync", dirty[1]))
    )


def events_from_proc_line(resource: str, minor: int, text: str, volume: int = 0) -> tuple[DrbdEvent, ...]:
    """All states in the line, for a node without events2; nothing if it cannot be read."""
    line, _, dirty = text.partition(" oos:")
    if not line.startswith(f"{minor}: cs:"):
        return ()
    side = parse_proc_drbd(f"{line}\n    oos:{dirty}\n", minor, ResourceOnNode(""))
    if side.configured is None:
        return ()
    found = [
        _make_change_event(
            "resource", resource, ("role", side.role.value), ("suspended", "user" if side.suspended else "no")
        ),
        _make_change_event("device", resource, ("volume", str(volume)), ("disk", side.disk.value)),
    ]
    if side.connection in (ConnectionState.STAND_ALONE, ConnectionState.MISSING):
        return (*found, DrbdEvent("destroy", "connection", (("name", resource),)))
    connection, peer = (
        (("connection", side.connection.value), ("role", side.peer_role.value)),
        ("peer-disk", side.peer_disk.value),
    )
    replication = ("replication", side.replication.value if side.replication is not ReplicationState.OFF else "Off")
    return (
        *found,
        _make_change_event("connection", resource, *connection),
        _make_change_event(
            "peer-device", resource, ("volume", str(volume)), replication, peer, *_out_of_sync_field(dirty)
        ),
    )


def _out_of_sync_field(text: str) -> tuple[tuple[str, str], ...]:
    return (("out-of-sync", text),) if text.isascii() and text.isdecimal() else ()


def _make_change_event(kind: str, resource: str, *words: tuple[str, str]) -> DrbdEvent:
    return DrbdEvent("change", kind, (("name", resource), *words))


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
