"""What a node's kernel log, sockets and network tell beyond a look."""

from __future__ import annotations

from enum import Enum

from attrs import frozen

STALL_SECONDS = 5


class BreakCause(Enum):
    """What DRBD has logged about a connection."""

    CHANGED_BUFFER = "changed buffer"  # at the sender
    WRONG_DIGEST = "wrong digest"  # at the receiver
    SEND_TIMEOUT = "send timeout"
    SILENT_PEER = "silent peer"
    OTHER = "other"


@frozen
class ConnectionBreak:
    """A working connection has ended without a command. `said`: the kernel's reason, known to us or not."""

    resource: str
    seconds_ago: float
    cause: BreakCause
    said: str


@frozen
class ReplicationPath:
    """The way of DRBD's packets to a peer. `resent`: how often in a row TCP has sent one packet again. `lost_bytes`: the
    size of pings that were all lost while small ones passed, else 0."""

    resource: str
    peer: str
    resent: int
    interface: str = ""
    lost_bytes: int = 0


@frozen
class FileSystemErrors:
    """A file system on a resource has met damage. `device`: or its mount point. `needs_repair`: a check cannot pass
    before fsck has written to it."""

    resource: str
    device: str
    said: str
    needs_repair: bool = False


@frozen
class RecordedFailure:
    """A step that has failed on a node, and has not succeeded since. `starts`: its layer, if it starts one."""

    key: str
    what: str
    said: str
    task: str
    starts: str


@frozen
class WaitingWrites:
    """A device has writes, and has completed none for STALL_SECONDS. `disk`: the one below DRBD, or "" for DRBD's own
    device. `said`: the kernel's last lines."""

    resource: str
    disk: str
    said: str = ""


@frozen
class NodeSymptoms:
    """The symptoms of one node."""

    node: str
    breaks: tuple[ConnectionBreak, ...] = ()
    paths: tuple[ReplicationPath, ...] = ()
    file_systems: tuple[FileSystemErrors, ...] = ()
    failures: tuple[RecordedFailure, ...] = ()
    is_virtual: bool = False
    busy: tuple[tuple[str, int], ...] = ()  # resource and number of each volume that had writes under way
    waiting: tuple[WaitingWrites, ...] = ()
    has_answered: bool = True
    lock_waiters: tuple[tuple[int, str], ...] = ()  # seconds and name of each task that waits for a lock of GFS2
    has_lost_lock_request: bool = False
    recorded_damage: tuple[FileSystemErrors, ...] = ()
    full_mounts: tuple[str, ...] = ()  # of the operating system
