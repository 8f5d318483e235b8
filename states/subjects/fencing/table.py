"""The table of a take-over. `take_over.py` finds the state."""

from __future__ import annotations

from operator import attrgetter

from states.model.fencing_arbiter import Failover
from states.model.state_enums import Direction, TransitionTrigger
from states.model.state_table import OnNodes, Row
from states.model.step_kinds import Action
from states.subjects.fencing.steps import ASK_POWER, FENCE_PEER
from states.subjects.witness.steps import ASK_WITNESS, SHUT_OUT

F, US, OTHER, UP = Failover, TransitionTrigger.US, OnNodes.OTHER, Direction.UP
SWITCHES_OFF, SHUTS_OUT = attrgetter("switches_off"), attrgetter("shuts_out")

# fmt: off
TABLE = (
    #   event          from             to          by  step                  on     if the arbiter
    Row("fence_peer",  F.LOST,          F.FENCED,   US, FENCE_PEER,           OTHER, SWITCHES_OFF, because="{victim} is lost, and has to be off before {node} may serve", way=UP),
    Row("ask_witness", F.LOST,          F.FENCED,   US, ASK_WITNESS,          OTHER, SHUTS_OUT,    because="{victim} is lost, and must be shut out before {node} may serve", way=UP),
    Row("fence_peer",  F.STUCK,         F.FENCED,   US, FENCE_PEER,           OTHER, SWITCHES_OFF, because="{victim} cannot stop the service, and has to be off before {node} may serve", way=UP),
    Row("force_out",   F.STUCK,         F.FENCED,   US, ASK_WITNESS,          OTHER, SHUTS_OUT,    because="{victim} serves no client, and must be shut out before {node} may serve", way=UP),
    Row("ask_power",   F.UNSEEN,        F.FENCED,   US, ASK_POWER,            OTHER, SWITCHES_OFF, because="{node} served last, and may start alone if {victim} is off", way=UP),
    Row("start_alone", F.UNSEEN,        F.FENCED,   US, SHUT_OUT,             OTHER, SHUTS_OUT,    because="{node} served last, so {victim} cannot serve", way=UP),
    Row("take_over",   F.OUTVOTED,      F.REPLACED, US, Action.PROMOTE_ALONE, OnNodes.MAJORITY,    because="it has quorum and the other node cannot be seen, so the other node cannot write", way=UP),
    Row("let_go",      F.SHUTTING_DOWN, F.LEAVING,  US, Action.DEMOTE,        OnNodes.PRIMARIES,   because="{victim} is shutting down", way=UP),
    Row("hand_over",   F.LEAVING,       F.REPLACED, US, Action.PROMOTE,       OTHER,               because="{victim} is shutting down", way=UP),
)
# fmt: on

MACHINES = {"failover": TABLE}
