"""What `up` mends by itself below the pair's table: a backing disk that something else has, or had, behind DRBD's back.

A boot script or a person may activate a volume group on the disk below DRBD. If nothing of the group was mounted, `up`
deactivates it. That side then counts as old, whatever DRBD says, because real kernels have shown Connected and UpToDate
with no block marked while `verify` found ten blocks that differ. A volume that was mounted may hold what somebody
wrote, so a person has to decide about it.
"""

from __future__ import annotations

from states.handshake import HandshakeVerdict
from states.machines.backing_disk import TABLE, BackingDisk
from states.machines.resource_pair import Pair
from states.model.generation_identifiers import MetadataFlag
from states.model.remedy import UP as TYPE_UP
from states.model.remedy import Advice, ManualTask, ManualTaskKind, orchestrate_command
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import MetadataState
from states.model.state_table import Row, choose_row


def choose_disk_repair_row(pair: Pair, side: ResourceOnNode) -> Row | None:
    """The row that mends this side, where a look showed the need. Volumes are taken away only where the cluster has a
    stack."""
    if side.attached or side.configured is None:
        return None
    if side.volume.holders:
        return (
            choose_row(TABLE, BackingDisk.HELD) if pair.wanted.repairs and is_held_only_by_device_mapper(side) else None
        )
    given_up = side.volume.touched and (pair.wanted.repairs or side.volume.let_go)
    return (
        choose_row(TABLE, BackingDisk.TOUCHED)
        if given_up
        and side.volume.metadata is MetadataState.VALID
        and why_overwrite_would_lose_data(pair, side) is None
        else None
    )


def choose_disk_record_row(side: ResourceOnNode) -> Row | None:
    """The row that puts the use of this side's disk on record, if that is still to be done."""
    return choose_row(TABLE, BackingDisk.UNRECORDED) if is_disk_use_unrecorded(side) else None


def is_disk_use_unrecorded(side: ResourceOnNode) -> bool:
    """Whether something other than DRBD uses a disk with DRBD's metadata, and the node has not recorded that yet."""
    if not side.volume.holders or side.attached:
        return False
    mounted = bool(side.volume.backing_mounts)
    return side.volume.metadata is MetadataState.VALID and not (
        side.volume.touched and (side.volume.mounted_behind or not mounted)
    )


def advise_recording_disk_use(side: ResourceOnNode) -> Advice:
    """Return the advice for a disk whose use is not on record yet. Once the use has ended, nothing shows it."""
    return Advice(f"leave the disk as it is until {side.node} has recorded its use. To record it", TYPE_UP)


def is_held_only_by_device_mapper(side: ResourceOnNode) -> bool:
    """Whether only the device mapper uses the disk, and nothing on it is mounted."""
    return bool(side.volume.holders) and all(holder.startswith("dm-") for holder in side.volume.holders)


def why_overwrite_would_lose_data(pair: Pair, side: ResourceOnNode) -> str | None:
    """Why this side's data may not be given up for the peer's; None where nothing DRBD knows of would be lost."""
    peer = next(one for one in pair.sides if one is not side)
    if side.volume.mounted_behind:
        return (
            f"a file system on the disk of {side.node} was mounted behind DRBD's back, and what was written there is "
            "on no other disk"
        )
    if peer.volume.touched or peer.volume.holders:
        return f"the backing disk of {peer.node} was also in use"
    if peer.identifiers is None or side.identifiers is None:
        return "the generation identifiers of a node could not be read"
    if not {MetadataFlag.CONSISTENT, MetadataFlag.WAS_UP_TO_DATE} <= peer.identifiers.flags:
        return f"{peer.node} was not UpToDate when it was last seen"
    mine = pair.sides.index(side)
    if pair.predicted_handshake.verdict not in LOSSLESS_VERDICTS or pair.predicted_handshake.source == mine:
        return f"{peer.node} does not have all of the data: {pair.predicted_handshake.why}"
    return None


LOSSLESS_VERDICTS = (HandshakeVerdict.IN_SYNC, HandshakeVerdict.BITMAP_SYNC, HandshakeVerdict.FULL_SYNC)


def untrusted_disk_advice(label: str, side: ResourceOnNode) -> tuple[str, Advice]:
    """What was seen of a disk that something else has used, and what to type next. Its data is kept until an operator
    has saved it. `label`: the resource, or one of several volumes (r0/1)."""
    seen = (
        f"something else used the disk of {side.node} while DRBD was down there, so its data may differ, even if DRBD "
        "says UpToDate"
    )
    if side.connected:
        return seen, Advice(
            "to compare both disks, and trust this one again if they are equal",
            orchestrate_command("verify", label.partition("/")[0]),
        )
    if side.volume.let_go:
        return seen, Advice(command=TYPE_UP)
    if side.attached:
        return seen, Advice(
            "to stop DRBD there, so that the disk can be copied again", orchestrate_command("down", "--node", side.node)
        )
    mark = f"/var/lib/orchestrate/touched/{label.replace('/', '+')}"
    return seen, Advice(
        "to allow that",
        ("sh", "-c", f"echo kept >{mark}"),
        side.node,
        "The next `orchestrate up` will copy the other node's data over it",
        ManualTask(ManualTaskKind.DECIDE, f"save what you need from the disk of {side.node}", side.node),
    )
