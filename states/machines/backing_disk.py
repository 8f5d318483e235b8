"""The rows that mend a backing disk which something else has, or had, behind DRBD's back. The resource stays Down."""

from __future__ import annotations

from states.model.state_enums import Direction, Resource, TransitionTrigger
from states.model.state_table import OnNodes, Row
from states.model.step_kinds import Action

DOWN, US, EACH, UP = Resource.DOWN, TransitionTrigger.US, OnNodes.EACH, Direction.UP
_NOTE = "something else uses its backing disk; the node records that, because nothing shows it later"
_RELEASE = "volumes are active on the backing disk, so DRBD cannot use it; none is mounted"
_DISTRUST = "its backing disk was in use while DRBD was down, so it is copied again from the other side"

# fmt: off
#              event              from  to    by  step             on
NOTE_USE = Row("note_use",        DOWN, DOWN, US, Action.NOTE_USE, EACH, because=_NOTE, way=UP)
RELEASE  = Row("release_backing", DOWN, DOWN, US, Action.RELEASE,  EACH, because=_RELEASE, way=UP)
DISTRUST = Row("distrust",        DOWN, DOWN, US, Action.DISTRUST, EACH, layers=("config", "module"), because=_DISTRUST, way=UP)
# fmt: on
TABLE = (NOTE_USE, RELEASE, DISTRUST)
