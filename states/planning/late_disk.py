"""Waits for a disk that a booting node has not brought up yet."""

from __future__ import annotations

from states.machines.resource_pair import lacks_backing_device
from states.model.disk_activation import ACTIVATION_SECONDS, DISK_ACTIVATED
from states.model.facts import NodeFacts
from states.model.goal import RunState, Waiting, WantedResource
from states.model.state_enums import Direction
from states.rules.invariants import BOOT_SECONDS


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
