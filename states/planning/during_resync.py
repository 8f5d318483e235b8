"""Tells when a run only waits: for a resync, which can take days, or for a disk that a booting node has not brought up
yet."""

from __future__ import annotations

from states.machines.resource import RESYNC_EVENTS
from states.machines.resource_pair import lacks_backing_device
from states.model.disk_activation import ACTIVATION_SECONDS, DISK_ACTIVATED
from states.model.facts import NodeFacts
from states.model.goal import Decision, RunState, Waiting, WantedResource
from states.model.profiles import NO_STACK
from states.model.resync_estimate import estimate_resync
from states.model.state_enums import Direction, DiskState, Role
from states.rules.invariants import BOOT_SECONDS

# Tells when a run waits for a resync. That can take days, so everything else comes before it.


def is_wait_for_resync(decision: Decision) -> bool:
    """The decision is to wait until blocks are copied."""
    return isinstance(decision, Waiting) and decision.event in RESYNC_EVENTS


def is_only_resync_left(run: RunState, decision: Decision) -> bool:
    """All runs that can run with one good copy. While DRBD exchanges its bitmaps, the promotion is still to come."""
    if not is_wait_for_resync(decision) or run.goal.direction is Direction.DOWN or run.ledger.in_flight:
        return False
    each = {one.name: run.facts.resource_sides(one.name, one.nodes) for one in run.goal.resources if one.primaries}
    primaries = {
        name: {side.node for side in sides if side.role is Role.PRIMARY}
        for name, sides in each.items()
        if any(side.connected for side in sides)
    }
    # a file system on several disks needs all of them on one node
    spans = (one.resources for one in (run.goal.stack or NO_STACK).layers if len(one.resources) > 1)
    together = (set.intersection(*(primaries.get(name, set()) for name in names)) for names in spans)
    return all(primaries.values()) and all(together)


def must_promotion_await_resync(run: RunState, wanted: WantedResource) -> bool:
    """No node has all volumes. Or, with DRBD alone, the last Primary soon has them again: the owner's programs are
    there, and no command would move the role back."""
    sides = run.facts.resource_sides(wanted.name, wanted.nodes)
    good = [side.node for side in sides if side.disk is DiskState.UP_TO_DATE]
    last = dict(run.ledger.chosen).get(wanted.name) if run.goal.stack is None and wanted.primaries == 1 else None
    return not good or (last not in (None, *good) and not estimate_resync(sides).is_long)


def may_disk_be_late(node: NodeFacts, resource: str) -> bool:
    """Whether a missing disk may still come by itself. LVM, RAID and iSCSI can bring it up after sshd has started."""
    side = node.side(resource)
    return _is_activating(node, resource) or (
        node.reachable and not side.configured and lacks_backing_device(side) and node.uptime < BOOT_SECONDS
    )


def _is_activating(node: NodeFacts, resource: str) -> bool:
    side = node.side(resource)
    return node.reachable and not side.configured and any(volume.activating for volume in side.volumes)


def wait_for_late_disks(run: RunState, wanted: WantedResource) -> Waiting | None:
    """The wait for the disks that are late, if there are any. A typed command waits only while LVM is at work, because
    its user may have just booted the node with a new disk."""
    is_late = may_disk_be_late if run.goal.unasked else _is_activating
    names = run.goal.participating_nodes(wanted.nodes, run.facts) if run.goal.direction is Direction.UP else ()
    late = tuple(name for name in names if is_late(run.facts.node(name), wanted.name))
    why = f"the disk of {' and '.join(late)} is not there yet"
    return Waiting(DISK_ACTIVATED, why, ACTIVATION_SECONDS, wanted.name, late) if late else None
