"""Lets a take-over begin with a look that was made while DRBD still waited for the silent Primary.

A Secondary's identifiers do not change when it loses its peer. The promotion checks them again on the node, and the
ticket, too.
"""

from __future__ import annotations

from states.model.connection_log import ConnectionLog
from states.model.facts import NodeFacts
from states.model.fast_evolve import evolve
from states.model.goal import Goal
from states.model.resource_on_node import ResourceOnNode, join_volumes
from states.model.state_enums import DiskState, Role

LOOK_AHEAD_SECONDS = 6.0
"""An older look is not used."""


def may_look_ahead(goal: Goal) -> bool:
    """DRBD itself keeps each Primary from writing alone, and the take-over need not wait for a loser that keeps its power."""
    return all((one.needs_ticket or one.on_no_quorum) and not one.arbiter.shuts_out for one in goal.resources)


def standby_after_loss(goal: Goal, looked: NodeFacts, now: NodeFacts) -> NodeFacts | None:
    """The facts of a standby or a tie-breaker that has only lost its Primary since the look. `now`: with the events
    that have come. None if more has happened."""
    for wanted in goal.resources:
        before, after = looked.side(wanted.name), now.side(wanted.name)
        if may_look_ahead(goal) and now.name == wanted.tie_breaker and after.role is Role.SECONDARY:
            continue  # it has no identifiers, and events tell the rest
        whole = before.connected and before.peer_role is Role.PRIMARY and is_good_secondary(before)
        if not (may_look_ahead(goal) and whole and is_good_secondary(after)) or after.connected:
            return None
        parted = ConnectionLog(parted_at=looked.ended, saw_parting=True)
        volumes = zip(before.each, after.each, strict=True)
        side = join_volumes(tuple([new.changed(identifiers=old.identifiers, log=parted) for old, new in volumes]))
        now = now.with_side(wanted.name, side)
    return evolve(now, fresh=False)


def outdates_look(goal: Goal, node: str, side: ResourceOnNode) -> bool:
    """An event has led to this side, which the loss of a Primary does not explain. DRBD 9 calls a disk Consistent for
    a moment, until it has asked the other nodes."""
    votes = any(wanted.tie_breaker == node for wanted in goal.resources)
    allowed = (DiskState.UP_TO_DATE, DiskState.CONSISTENT, *([DiskState.DISKLESS] if votes else []))
    return side.role is not Role.SECONDARY or any(one.disk not in allowed for one in side.each)


def is_good_secondary(side: ResourceOnNode) -> bool:
    """The side is Secondary, and all its disks are UpToDate."""
    return side.role is Role.SECONDARY and all(one.disk is DiskState.UP_TO_DATE for one in side.each)
