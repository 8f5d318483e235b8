"""The table by which the guard of a node stops the clients' writes, when a pool has no version left to give way."""

from __future__ import annotations

from enum import Enum

from attrs import frozen

from states.model.state_enums import TransitionTrigger
from states.model.state_table import Row


class Writes(Enum):
    """What the clients of this node can do."""

    ALLOWED = "Allowed"
    STOPPING = "Stopping"  # a new connection is read-only, but an older one can still write
    STOPPED = "Stopped"


@frozen
class StopSigns:
    """`is_wanted`: the pool of either node is nearly full. `is_recorded`: this node has the file that makes its shares
    read-only. Only the owner removes that file, and it outlasts the guard."""

    is_wanted: bool
    is_recorded: bool


W = Writes
AWAITED = TransitionTrigger.AWAITED  # the guard moves by itself, and no step is sent to it

# fmt: off
TABLE = (
    #   event           from        to          by
    Row("find_record",  W.ALLOWED,  W.STOPPING, AWAITED, when=lambda signs: signs.is_recorded),
    Row("record_stop",  W.ALLOWED,  W.STOPPING, AWAITED, when=lambda signs: signs.is_wanted),
    Row("allow_writes", W.STOPPING, W.ALLOWED,  AWAITED, when=lambda signs: not signs.is_recorded),
    Row("close_shares", W.STOPPING, W.STOPPED,  AWAITED),
    Row("allow_writes", W.STOPPED,  W.ALLOWED,  AWAITED, when=lambda signs: not signs.is_recorded),
)
# fmt: on
