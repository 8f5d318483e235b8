"""The list of the facts that a node has to write down, so that no later command needs this one's journal."""

from __future__ import annotations

from enum import Enum
from typing import Any

from states.model.goal import Step
from states.model.state_enums import TransitionTrigger
from states.model.state_table import OnNodes, Row, choose_row
from states.model.step_kinds import Action
from states.subjects.drift import steps as drift_steps
from states.subjects.fencing import steps as fencing_steps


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
    Row("note_guards",    N.PEER_GUARDS_CHANGED, N.RECORDED, US, drift_steps.NOTE_GUARDS,     EACH, because="{other} {found}"),
    Row("record_service", N.NEW_SERVICE_PARTS,   N.RECORDED, US, drift_steps.RECORD_SERVICE,  EACH, because="`up` can then stop what is taken out of [service.{name}]"),
    Row("give_ticket",    N.WHOLE_COPY,          N.RECORDED, US, fencing_steps.GIVE_TICKET,   EACH, because="it has all that {other} has, so it may take over"),
)
# fmt: on


def steps_to_record(state: NodeRecord, node: str, resource: str, **details: Any) -> tuple[Step, ...]:
    """The step that the table has for what this node does not know yet."""
    row = choose_row(TABLE, state)
    return () if row is None else (Step.from_row(row, node, resource, **details),)
