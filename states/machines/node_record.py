"""The list of the facts that a node has to write down, so that no later command needs this one's journal."""

from __future__ import annotations

from enum import Enum

from states.model.state_enums import TransitionTrigger
from states.model.state_table import OnNodes, Row
from states.model.step_kinds import Action


class NodeRecord(Enum):
    """What a run knows, and the node does not know yet."""

    OLD_COPY = "OldCopy"
    SERVES_ALONE = "ServesAlone"
    ONLY_GOOD_COPY = "OnlyGoodCopy"
    PEER_GUARDS_CHANGED = "PeerGuardsChanged"
    NEW_SERVICE_PARTS = "NewServiceParts"
    WHOLE_COPY = "WholeCopy"
    RECORDED = "Recorded"


N, US, EACH = NodeRecord, TransitionTrigger.US, OnNodes.EACH

# fmt: off
TABLE = (
    #   event             from                   to          by  step                         on
    Row("outdate",        N.OLD_COPY,            N.RECORDED, US, Action.OUTDATE,              EACH, because="{other} has newer data"),
    Row("note_alone",     N.SERVES_ALONE,        N.RECORDED, US, Action.NOTE_ALONE,           EACH, because="it serves while {other} is off"),
    Row("note_source",    N.ONLY_GOOD_COPY,      N.RECORDED, US, Action.NOTE_ALONE,           EACH, because="it may start without {other} until the resync ends"),
)
# fmt: on
