"""What a node's kernel log tells of a connection."""

from __future__ import annotations

from attrs import field, frozen

from states.model.state_enums import ConnectionEnding


@frozen
class DisconnectReason:
    """Why DRBD itself gave up on a connection, read from the kernel log. `setting` is "" where none is to blame."""

    text: str
    setting: str = ""
    uptime: float = 0.0  # seconds since that node's boot, the kernel log's own clock


@frozen
class ConnectionLog:
    """What a node's kernel log last said of a resource's connection. The log forgets: what is not in it may still have
    been.

    `answer`, `rule`: of the last handshake, as the kernel writes them (`uuid_compare()=100 by rule 90`). `outcome`:
    what it did about that, in its words. `ended`: how the last connection or attempt ended; `parted_at`: when they were
    last seen to part while connected. `attempts`: handshakes that led to nothing since. Times: seconds since that
    node's boot, or None.
    """

    answer: str = ""
    rule: str = ""
    handshake_at: float | None = None
    outcome: str = ""
    ended: ConnectionEnding = ConnectionEnding.UNKNOWN
    ended_at: float | None = None
    parted_at: float | None = None
    attempts: int = 0
    saw_parting: bool = field(default=False, eq=False)  # a working connection ended, and no disk was attached since
