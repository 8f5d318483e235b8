"""The machine of a backing disk that something else has, or had, behind DRBD's back, or whose metadata is in doubt."""

from __future__ import annotations

from enum import Enum

from states.model.state_enums import Direction, TransitionTrigger
from states.model.state_table import OnNodes, Row
from states.model.step_kinds import Action


class BackingDisk(Enum):
    """What keeps DRBD from using a backing disk."""

    UNRECORDED = "Unrecorded"  # it is in use, and the node has no record of that
    HELD = "Held"
    TOUCHED = "Touched"  # it was in use, so its data may differ
    DOUBTED = "Doubted"  # its metadata may not be about its data
    SAMPLED = "Sampled"  # the same, and the other node has taken samples of its own disk
    DIFFERS = "Differs"
    FREE = "Free"


B, US, EACH, UP = BackingDisk, TransitionTrigger.US, OnNodes.EACH, Direction.UP

# fmt: off
TABLE = (
    #   event              from          to         by  step             on
    Row("note_use",        B.UNRECORDED, B.HELD,    US, Action.NOTE_USE, EACH, because="something else uses its backing disk; the node records that, because nothing shows it later", way=UP),
    Row("release_backing", B.HELD,       B.TOUCHED, US, Action.RELEASE,  EACH, because="volumes are active on the backing disk, so DRBD cannot use it; none is mounted", way=UP),
    Row("distrust",        B.TOUCHED,    B.FREE,    US, Action.DISTRUST, EACH, layers=("config", "module"), because="its backing disk was in use while DRBD was down, so it is copied again from the other side", way=UP),
    Row("take_samples",    B.DOUBTED,    B.SAMPLED, US, Action.TAKE_SAMPLES,    OnNodes.ONE, because="the disk of {doubted} {why}, so it is compared with this one", way=UP),
    Row("compare_samples", B.SAMPLED,    B.FREE,    US, Action.COMPARE_SAMPLES, OnNodes.ONE, because="its disk {why}, and DRBD would believe its old metadata", way=UP),
    Row("copy_anew",       B.DIFFERS,    B.FREE,    US, Action.DISTRUST, EACH, layers=("config", "module"), because="its samples differ, so all of it is copied again from the other side", way=UP),
)
# fmt: on
