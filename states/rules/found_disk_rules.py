"""Safety rules about a disk as it is found: one that was used before, and one whose sectors have another size."""

from __future__ import annotations

from collections.abc import Iterable

from states.model.facts import ClusterFacts
from states.model.goal import WantedResource
from states.model.per_volume_facts import facts_per_volume
from states.model.remedy import (
    STATUS,
    UP,
    Advice,
    ManualTask,
    ManualTaskKind,
    orchestrate_command,
    task_then_retry_advice,
)
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import DiskContents, MetadataState
from states.model.step_kinds import NamedDisk
from states.rules.rule_context_and_violation import RuleContext, SafetyRule

Found = tuple[str, Advice] | None


def wipe_advice(wanted: WantedResource, node: str, otherwise: str) -> Advice:
    """Return the advice to wipe a used disk. `otherwise`: what to do if its data is needed."""
    return Advice(
        "if nothing on it is needed",
        orchestrate_command("wipe", wanted.drbdadm_name, node),
        first=ManualTask(ManualTaskKind.DECIDE, otherwise, node),
    )


def advise_moving_metadata(wanted: WantedResource, node: str) -> Advice:
    """Return the advice to move the metadata of an enlarged disk whose old end a look cannot read. drbdadm needs no
    loop device for that."""
    return Advice("to move DRBD's metadata to the new end", ("drbdadm", "apply-al", wanted.drbdadm_name), node)


def _refuse_wipe_of_needed_disk(asked: RuleContext) -> Found:
    """Refuse to wipe a disk that is in use, cannot be read, or may be needed. The step's `Disk` argument has the path
    of the disk."""
    side, node, disk = asked.own_side, asked.step.node, asked.step.arguments(NamedDisk).path
    volume = side.volume
    if side.attached or volume.elsewhere:
        return f"DRBD uses {disk} on {node}", Advice("to see its state", STATUS)
    if volume.holders:
        task = ManualTask(ManualTaskKind.DECIDE, f"stop what uses it, or write another {side.disk_setting}", node)
        return f"{disk} on {node} is in use by {', '.join(volume.holders)}", task_then_retry_advice(task)
    if volume.metadata is MetadataState.VALID:
        external = ("drbdadm", "wipe-md", f"{asked.wanted.name}/{volume.number}")
        return f"{disk} on {node} has DRBD's metadata, so it is a copy of this pair or of another one", Advice(
            "to remove the metadata before you wipe it",
            external if volume.metadata_on else ("wipefs", "-a", disk),
            node,
            "That copy is lost",
            ManualTask(ManualTaskKind.DECIDE, "make sure that no pair needs it", node),
        )
    if volume.metadata is not MetadataState.MISSING:
        task = ManualTask(ManualTaskKind.DECIDE, f"check {side.disk_setting}, and that drbd-utils is installed", node)
        why = volume.signature or "its metadata could not be looked for"
        return f"{disk} on {node} cannot be read: {why}", task_then_retry_advice(task)
    if volume.contents is DiskContents.UNKNOWN and volume.signature:
        task = ManualTask(ManualTaskKind.REPAIR_NODE, f"on {node}, look at `dmesg`, and test the disk", node)
        return f"{disk} on {node} may have data: {volume.signature}", task_then_retry_advice(task)
    peer = asked.peer_side.identifiers
    if node == asked.wanted.data_on and (peer is None or peer.just_created):
        task = ManualTask(
            ManualTaskKind.DECIDE, f"if that is wrong, remove data_on from [resource.{asked.wanted.name}]"
        )
        return f"cluster.toml says that {node} has the data", task_then_retry_advice(task)
    return None


def _blocks_smaller_than_sectors(side: ResourceOnNode, sides: Iterable[ResourceOnNode]) -> tuple[str, Advice] | None:
    block, sector = min(filter(None, (one.volume.block_bytes for one in sides)), default=0), side.volume.sector_bytes
    if not block or not sector or block >= sector:
        return None
    words = f"give {side.node} a disk with sectors of 512 bytes, as `orchestrate explain replacing-a-disk` says"
    return (
        f"{side.node} cannot mount the file system, whose blocks have {block} bytes, on sectors of {sector} bytes",
        Advice(command=UP, first=ManualTask(ManualTaskKind.REPLACE_DISK, words, side.node)),
    )


def why_node_cannot_mount(facts: ClusterFacts, wanted: WantedResource, node: str) -> tuple[str, Advice] | None:
    """What was seen and what to do, if a file system of another node has blocks that this node's disk cannot write."""
    views = facts_per_volume(facts, wanted.name) if wanted.accept_mixed_sectors else ()
    found = (
        _blocks_smaller_than_sectors(view.node(node).side(wanted.name), view.resource_sides(wanted.name, wanted.nodes))
        for view in views
    )
    return next(filter(None, found), None)


def mixed_sectors(wanted: WantedResource, sides: Iterable[ResourceOnNode]) -> Found:
    """What was seen and what to do, if the disks of one volume have different sectors. DRBD passes each write on as it
    is, and drops a disk that rejects it."""
    sides = tuple(sides)
    sizes = {side.node: side.volume.sector_bytes for side in sides if side.volume.sector_bytes}
    if small := next(filter(None, (_blocks_smaller_than_sectors(side, sides) for side in sides)), None):
        return small
    if wanted.accept_mixed_sectors or len(set(sizes.values())) < 2:
        return None
    words = (
        f"use disks with one sector size. If all writes are multiples of {max(sizes.values())} bytes, write "
        f"accept_mixed_sectors = true in [resource.{wanted.name}] instead"
    )
    return "a sector has " + " and ".join(f"{size} bytes on {node}" for node, size in sizes.items()), Advice(
        "to find out",
        orchestrate_command("explain", "Different sector sizes"),
        first=ManualTask(ManualTaskKind.DECIDE, words),
    )


RULES: tuple[SafetyRule, ...] = (
    SafetyRule("wipe-unused-only", _refuse_wipe_of_needed_disk),
    SafetyRule("same-sector-size", lambda asked: mixed_sectors(asked.wanted, asked.resource_pair.sides)),
)
