"""The machine of a take-over: how the node that served is kept from writing, so that the other one may serve.

From Fenced, the other node goes on by the table of a side that is alone (`degraded`).
"""

from __future__ import annotations

from enum import Enum

from states.model.state_enums import Direction, TransitionTrigger
from states.model.state_table import OnNodes, Row
from states.model.step_kinds import Action


class Failover(Enum):
    """States of the node that served."""

    LOST = "Lost"  # it cannot be reached
    STUCK = "Stuck"  # it answers, and cannot stop the service
    OUTVOTED = "Outvoted"  # DRBD's quorum is with the other node
    UNSEEN = "Unseen"  # it has not answered since the other node, which served last, has booted
    SHUTTING_DOWN = "ShuttingDown"  # and it is still Primary
    LEAVING = "Leaving"  # it is shutting down, and has stopped the service
    FENCED = "Fenced"
    REPLACED = "Replaced"


F, US, UP = Failover, TransitionTrigger.US, Direction.UP
_QUORUM = "it has quorum and the other node cannot be seen, so the other node cannot write"

# fmt: off
#                 event         from        to          by  step                  on
FENCE_LOST  = Row("fence_peer", F.LOST,     F.FENCED,   US, Action.FENCE_PEER,    OnNodes.OTHER, because="{victim} is lost, and has to be off before {node} may serve", way=UP)
FENCE_STUCK = Row("fence_peer", F.STUCK,    F.FENCED,   US, Action.FENCE_PEER,    OnNodes.OTHER, because="{victim} cannot stop the service, and has to be off before {node} may serve", way=UP)
TAKE_OVER   = Row("take_over",  F.OUTVOTED, F.REPLACED, US, Action.PROMOTE_ALONE, OnNodes.MAJORITY, because=_QUORUM, way=UP)
ASK_POWER   = Row("ask_power",  F.UNSEEN,   F.FENCED,   US, Action.ASK_POWER,     OnNodes.OTHER, because="{node} served last, and may start alone if {victim} is off", way=UP)
LET_GO      = Row("let_go",     F.SHUTTING_DOWN, F.LEAVING, US, Action.DEMOTE,    OnNodes.PRIMARIES, because="its node is shutting down", way=UP)
HAND_OVER   = Row("hand_over",  F.LEAVING,  F.REPLACED, US, Action.PROMOTE,       OnNodes.OTHER, because="{leaving} is shutting down", way=UP)
# fmt: on
TABLE = (FENCE_LOST, FENCE_STUCK, TAKE_OVER, ASK_POWER, LET_GO, HAND_OVER)
