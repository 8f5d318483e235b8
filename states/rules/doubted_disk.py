"""A disk whose metadata may not be about the data that is on it.

DRBD believes the metadata, and copies only the blocks that were written since. A new logical volume can get the old last
extent back, and a new disk keeps the old metadata on another device. So samples are compared with the other disk first.

A sample also differs if the other node has written there since. That costs a needless copy, and never data.
"""

from __future__ import annotations

from states.machines.backing_disk import TABLE, BackingDisk
from states.machines.resource_pair import Pair
from states.model.generation_identifiers import MetadataFlag
from states.model.remedy import UP, Advice, ManualTask, ManualTaskKind, orchestrate_command
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import DiskRecord, DiskState
from states.model.state_table import Row, choose_row
from states.model.step_kinds import Action
from states.rules.backing_disk_repair import why_overwrite_would_lose_data
from states.rules.found_disk_rules import advise_moving_metadata
from states.rules.rule_context_and_violation import RuleContext, SafetyRule

RULE = "new-disk-new-metadata"
REASON_BY_RECORD = {
    DiskRecord.WIPED: "was wiped",
    DiskRecord.LOST: "was seen without its metadata",
    DiskRecord.OTHER: "is another one than DRBD had before",
    DiskRecord.DIFFERS: "differs from the other disk",
}
MORE = "`orchestrate explain 'A disk with old metadata'`"


def why_doubted(pair: Pair, side: ResourceOnNode) -> str:
    """What speaks against this side's metadata, as words behind "the disk of NODE"; "" if nothing does."""
    volume, own = side.volume, side.identifiers
    if own is None or own.just_created or MetadataFlag.FULL_SYNC in own.flags or volume.holders:
        return ""
    if side.attached:  # somebody else has attached it
        return REASON_BY_RECORD.get(volume.record, "") if side.disk is DiskState.UP_TO_DATE else ""
    if volume.record is not DiskRecord.NO_DOUBT:
        return REASON_BY_RECORD.get(volume.record, "")
    peer = _peer_of(pair, side)
    # the head of an Inconsistent disk may still have to be copied
    if (MetadataFlag.CONSISTENT in own.flags or volume.metadata_on) and (lacks := _what_head_lacks(side, peer)):
        return lacks
    is_larger = volume.grown and not peer.volume.grown
    return "has another size than before" if is_larger and _may_be_copied_anew(pair, side) else ""


def _what_head_lacks(side: ResourceOnNode, peer: ResourceOnNode) -> str:
    """Describe what the start of this disk lacks, compared with the peer's; "" if nothing. Plain dm-crypt has no
    signature either, so only a mount of DRBD's own device proves that there has to be one."""
    own, theirs = side.volume, peer.volume
    if own.has_signature is not False:
        return ""
    if own.blank_head and (theirs.users or theirs.has_signature or (own.metadata_on and theirs.blank_head is False)):
        return "begins with zeros"
    is_mounted = bool(theirs.users) and all(one.startswith("mount:") for one in theirs.users)
    return "has no file system" if is_mounted or theirs.has_signature else ""


def _peer_of(pair: Pair, side: ResourceOnNode) -> ResourceOnNode:
    return next(one for one in pair.sides if one.node != side.node)


def _may_be_copied_anew(pair: Pair, side: ResourceOnNode) -> bool:
    """Whether the peer's data may be copied over this disk. DRBD has to know of nothing that only this disk has, and of
    two disks that differ this one has to be evidently the wrong one."""
    peer = _peer_of(pair, side)
    is_peer_in_use = peer.attached and bool(pair.primary_sides)
    is_given_up = side.volume.has_signature is False and bool(peer.volume.has_signature)
    return (
        not side.attached
        and (is_peer_in_use or is_given_up)
        and peer.volume.record not in REASON_BY_RECORD
        and why_overwrite_would_lose_data(pair, side) is None
    )


def _can_be_compared(pair: Pair, side: ResourceOnNode) -> bool:
    peer = _peer_of(pair, side)
    if side.attached:
        return pair.is_connected_and_in_sync
    is_readable = bool(peer.volume.backing_size) and not peer.volume.holders
    return is_readable and peer.identifiers is not None and MetadataFlag.CONSISTENT in peer.identifiers.flags


def classify_doubt(pair: Pair, side: ResourceOnNode) -> BackingDisk:
    """Classify how far the doubt about this side's disk is resolved. FREE if nothing speaks against its metadata."""
    if not why_doubted(pair, side):
        return BackingDisk.FREE
    if side.volume.record is DiskRecord.DIFFERS:
        return BackingDisk.DIFFERS
    return BackingDisk.SAMPLED if _peer_of(pair, side).volume.samples else BackingDisk.DOUBTED


def choose_doubt_row(pair: Pair) -> tuple[Row, ResourceOnNode, ResourceOnNode] | None:
    """The next row for the first disk in doubt that has one, with that side and the other one."""
    for side in () if any(one.suspended for one in pair.sides) else pair.sides:
        state = classify_doubt(pair, side)
        if state is BackingDisk.FREE:
            continue
        is_allowed = _may_be_copied_anew if state is BackingDisk.DIFFERS else _can_be_compared
        if is_allowed(pair, side) and (row := choose_row(TABLE, state)) is not None:
            return row, side, _peer_of(pair, side)
    return None


def describe_doubt(pair: Pair, side: ResourceOnNode) -> tuple[str, Advice] | None:
    """What was seen of a disk in doubt, and the step that ends that."""
    if not (why := why_doubted(pair, side)):
        return None
    node, peer, label = side.node, _peer_of(pair, side).node, pair.wanted.drbdadm_name
    seen = f"the disk of {node} {why}, but its DRBD metadata says that it has the data"
    if side.volume.record is not DiskRecord.DIFFERS:
        if side.attached or _can_be_compared(pair, side):
            return seen, Advice("to compare it with the other disk", UP)
        if _peer_of(pair, side).volume.old_end_unread:
            return seen, advise_moving_metadata(pair.wanted, peer)
        words = f"bring {peer} back with its disk, so that they can be compared. If you cannot, see {MORE}"
        return seen, Advice(command=UP, first=ManualTask(ManualTaskKind.DECIDE, words, node))
    if _may_be_copied_anew(pair, side):
        return seen, Advice(f"to copy the data of {peer} over it", UP)
    task = ManualTask(ManualTaskKind.DECIDE, f"make sure that {peer} has the right data. If not, see {MORE}", node)
    if side.attached:
        return seen, Advice(
            "to stop DRBD there, so that it can be copied anew", orchestrate_command("down", "--node", node), first=task
        )
    cost = f"The next `orchestrate up` will copy the data of {peer} over it"
    return seen, Advice("to give up that copy", ("drbdadm", "invalidate", label), node, cost, task)


def _refuse_doubted_disk(asked: RuleContext) -> tuple[str, Advice] | None:
    """Refuse to use a disk whose metadata is in doubt. A disk that is attached already may serve until samples were
    seen to differ."""
    side = asked.own_side
    if asked.step.kind is not Action.ATTACH and side.volume.record is not DiskRecord.DIFFERS:
        return None
    return describe_doubt(asked.resource_pair, side)


RULES = (SafetyRule(RULE, _refuse_doubted_disk),)
