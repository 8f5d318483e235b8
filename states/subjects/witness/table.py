"""The machine of the pair's round at the witness (`states.model.witness`).

The standby leaves its round first and joins the new one last, so the Primary has one all the while.
"""

from __future__ import annotations

from enum import Enum

from states.model.state_enums import TransitionTrigger
from states.model.state_table import OnNodes, Row
from states.subjects.witness import installation
from states.subjects.witness.steps import GIVE_ROUND, JOIN_ROUND, LEAVE_ROUND, OPEN_ROUND


class Rounds(Enum):
    """Which rounds the Primary and the standby have."""

    OVER = "Over"  # only the standby has noticed that their round has ended
    USED = "Used"  # the standby has a round that can decide nothing
    NO_ROUND = "NoRound"  # the standby has none, and the Primary has none that is of use
    WON = "Won"  # the standby has none, and the Primary goes on without asking
    OFFERED = "Offered"  # the Primary's round is open; the standby has not joined it with the right wait
    WRONG_WAIT = "WrongWait"  # the Primary's wait does not fit the standby's timeouts
    OPEN = "Open"  # each node asks the witness if it loses the other one


R, US, PRIMARY, STANDBY = Rounds, TransitionTrigger.US, OnNodes.PRIMARIES, OnNodes.OTHER
CAN_DECIDE = bool  # the view says whether the witness answers both nodes, and their copies are equal
_LEAVE = "an old registration could let both nodes go on alone"
_OPEN = "the witness is to decide if the nodes lose each other"
_JOIN = "it may ask the witness if it loses {other}, and then waits {wait} s"

# fmt: off
TABLE = (
    #   event          from          to          by  step         on       when
    Row("leave_round", R.OVER,       R.USED,     US, LEAVE_ROUND, PRIMARY, because=_LEAVE),
    Row("leave_round", R.USED,       R.NO_ROUND, US, LEAVE_ROUND, STANDBY, because=_LEAVE),
    Row("open_round",  R.NO_ROUND,   R.OFFERED,  US, OPEN_ROUND,  PRIMARY, CAN_DECIDE, because=_OPEN),
    Row("give_round",  R.NO_ROUND,   R.WON,      US, GIVE_ROUND,  PRIMARY, because="the witness cannot decide now, and {node} has to go on if {other} fails"),
    Row("open_round",  R.WON,        R.OFFERED,  US, OPEN_ROUND,  PRIMARY, CAN_DECIDE, because=_OPEN),
    Row("join_round",  R.OFFERED,    R.OPEN,     US, JOIN_ROUND,  STANDBY, because=_JOIN),
    Row("join_round",  R.WRONG_WAIT, R.OPEN,     US, JOIN_ROUND,  PRIMARY, because=_JOIN),
)
# fmt: on

MACHINES = {"witness": TABLE, "witness-installation": installation.TABLE}
