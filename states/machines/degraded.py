"""The machine of one side whose peer stays away: it is known to be off, or only this node is to go down.

No row connects. When the peer comes back, both sides are compared before they meet.
"""

from __future__ import annotations

from states.machines.resource import ATTACH_LAYERS, classify_single_side
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import Direction, DiskState, Resource, Role, TransitionTrigger
from states.model.state_table import OnNodes, Row
from states.model.step_kinds import Action

S, US, ONE, UP, DOWN = Resource, TransitionTrigger.US, OnNodes.ONE, Direction.UP, Direction.DOWN
_READ = "the age of its copy can be read before it serves data"

# fmt: off
TABLE: tuple[Row, ...] = (
    #   event                  from        to          by  step                  on
    Row("alone_attach",        S.DOWN,     S.ATTACHED, US, Action.ATTACH,        ONE, layers=ATTACH_LAYERS, because=_READ, way=UP),
    Row("alone_promote_alone", S.ATTACHED, S.DEGRADED, US, Action.PROMOTE_ALONE, ONE, because="the other node is known to be off", way=UP),
    Row("alone_demote",        S.DEGRADED, S.ATTACHED, US, Action.DEMOTE,        ONE, because="the node is being stopped", way=DOWN),
    Row("alone_take_down",     S.ATTACHED, S.DOWN,     US, Action.TAKE_DOWN,     ONE, because="the resource is not Primary any more", way=DOWN),
)
BESIDE_OUTDATED = Row("alone_beside_outdated", S.CONNECTING, S.DEGRADED, US, Action.PROMOTE_ALONE, ONE, because="the two do not connect, and the other node is Outdated", way=UP)
"""The one row for a peer that runs, and cannot be reached over the replication link."""
# fmt: on


def classify_lone_side(side: ResourceOnNode, way: Direction) -> Resource:
    """Where a side stands on its way. Going down, a side without a disk still has something to stop."""
    if way is DOWN:
        return S.DOWN if not side.configured else S.DEGRADED if side.role is Role.PRIMARY else S.ATTACHED
    state = classify_single_side(side)
    if state in (S.UNKNOWN, S.UNCONFIGURED):
        return state
    if not side.attached:
        return S.DOWN
    return S.DEGRADED if side.role is Role.PRIMARY and side.disk is DiskState.UP_TO_DATE else S.ATTACHED
