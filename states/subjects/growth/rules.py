"""Safety rules about sizes: growing, a disk that replaces another one, and a disk that has data before it is paired."""

from __future__ import annotations

from states.model.remedy import STATUS, UP, Advice, ManualTask, ManualTaskKind, orchestrate_command
from states.model.resource_on_node import ResourceOnNode
from states.model.size_format import format_size
from states.model.sizes import MIB, disk_kib_for_data, internal_metadata_kib
from states.model.state_enums import DiskContents, MetadataState
from states.model.step_kinds import Action
from states.rules.disk_safety_rules import is_named_source_of_first_copy, was_never_good
from states.rules.found_disk_rules import wipe_advice
from states.rules.rule_context_and_violation import RuleContext, SafetyRule, advise_repair_on_node
from states.subjects.growth.steps import MAKE_ROOM
from states.subjects.versions.layout import EXTENT_KIB, LEAST_DISK_KIB, holds_versions

Found = tuple[str, Advice] | None
BLANK = (DiskContents.BLANK, DiskContents.ZEROS)
LEAST_SPARE_POOL_KIB = LEAST_DISK_KIB // 5


def _then_up(kind: ManualTaskKind, words: str, node: str = "") -> Advice:
    return Advice(command=UP, first=ManualTask(kind, words, node))


def _why_disk_cannot_have(side: ResourceOnNode, kib: int) -> str:
    """Why the disk neither has that size nor can get it; "" if it has or can."""
    room = side.volume.room
    if side.volume.backing_size is None:
        return f"the size of the disk of {side.node} could not be read"
    has = f"the disk of {side.node} has {format_size(side.volume.backing_size)}"
    if side.volume.backing_size >= kib:
        return ""
    if not room.logical_volume:
        return f"{has}, and is no logical volume"
    if room.free_kib is not None and side.volume.backing_size + room.free_kib < kib:
        return f"{has}, and the group of {room.logical_volume} has only {format_size(room.free_kib)} free"
    return ""


# -- growing -----------------------------------------------------------------------------------------------------------


def _refuse_growth_without_room(asked: RuleContext) -> Found:
    """Refuse to enlarge any disk unless all disks can be enlarged. Otherwise DRBD would keep its size, and not say
    so."""
    kib = asked.wanted.sizes.of_disk(asked.own_side.volume.number)
    for side in asked.resource_pair.sides:
        if why := _why_disk_cannot_have(side, kib):
            words = f"enlarge the disk of {side.node}, or write a smaller size in [resource.{asked.wanted.name}]"
            return f"cluster.toml wants {format_size(kib)}, but {why}", _then_up(
                ManualTaskKind.DECIDE, words, side.node
            )
        if found := _refuse_growth_beyond_pool(side, kib, asked.wanted.name):
            return found
    return _refuse_growth_short_of_volumes(asked, kib) if asked.own_side.volume.number == 0 else None


def _refuse_growth_short_of_volumes(asked: RuleContext, kib: int) -> Found:
    """Refuse disks on which the volumes of the GFS2s would not fit. LVM would say so only after the resync, while
    one node is still stopped."""
    wanted, sides = asked.wanted, asked.resource_pair.sides
    if not (volumes_kib := wanted.sizes.file_systems):
        return None
    needed_kib = (-(-volumes_kib // EXTENT_KIB) + 1) * EXTENT_KIB  # one more for the label of LVM
    if not all(side.volume.metadata_on for side in sides):
        needed_kib = disk_kib_for_data(needed_kib, wanted.peer_count)
    disk_kib = max(kib, min(side.volume.backing_size or 0 for side in sides))
    if disk_kib >= needed_kib:
        return None
    seen = (
        f"the disks would have {disk_kib // MIB} MiB, but {volumes_kib // MIB} MiB of file systems need "
        f"{needed_kib // MIB} MiB with the metadata of DRBD and LVM"
    )
    words = f'write size = "{needed_kib // MIB}M" in [resource.{wanted.name}], or a smaller size for the file system'
    return seen, _then_up(ManualTaskKind.EDIT_CONFIG, words)


def _refuse_growth_beyond_pool(side: ResourceOnNode, kib: int, resource: str) -> Found:
    """Refuse a size that the thin pool cannot hold. LVM lets a thin volume outgrow its pool. Both pools would then run
    full together, and DRBD would lose both disks. A volume that is larger than its pool already is left to its owner.
    The advice keeps a fifth of the pool spare."""
    pool, present_kib, node = side.volume.room.pool, side.volume.backing_size or 0, side.node
    if pool is None or present_kib >= kib:
        return None
    seen = f"cluster.toml wants {format_size(kib)}, but the thin pool {pool.name} on {node}"
    if pool.kib is None:
        return f"{seen} could not be read", _then_up(ManualTaskKind.REPAIR_NODE, f"on {node}, make `lvs` work", node)
    if present_kib > pool.kib or holds_versions(pool.kib, kib):
        return None
    needed_kib = (kib + max(kib // 4, LEAST_SPARE_POOL_KIB)) // EXTENT_KIB * EXTENT_KIB
    seen += f" has {format_size(pool.kib)}, and should have {format_size(needed_kib)} for that"
    if needed_kib <= pool.kib + pool.free_kib:
        return seen, Advice("to extend the pool", ("lvextend", "-L", f"{needed_kib // MIB}m", pool.name), node)
    fitting_kib = (pool.kib - max(pool.kib // 5, LEAST_SPARE_POOL_KIB)) // EXTENT_KIB * EXTENT_KIB
    words = (
        f'write size = "{max(fitting_kib, present_kib) // MIB}M" in [resource.{resource}], '
        f"or add a disk to the group {pool.name.partition('/')[0]} on {node} with vgextend"
    )
    return seen, _then_up(ManualTaskKind.DECIDE, words, node)


def _refuse_resize_of_incomplete_pair(asked: RuleContext) -> Found:
    """Refuse to grow unless both nodes are connected and in sync, and one is Primary. A link needs no Primary. The new
    part is copied from the Primary, and the other disk is Inconsistent meanwhile."""
    pair, name = asked.resource_pair, asked.wanted.name
    if not pair.is_connected_and_in_sync:
        return f"{name} grows only while both nodes are connected and UpToDate", Advice("to see its state", STATUS)
    if len(pair.primary_sides) == 2:
        second = pair.sides[1].node
        return "DRBD's device grows only while one node is Primary, and both are", Advice(
            f"to stop {second}, so that the next `up` grows {name} before it starts {second} again",
            orchestrate_command("down", "--node", second),
            cost=f"Clients of {second} are interrupted",
        )
    if not pair.primary_sides and not asked.wanted.is_link:
        return "DRBD's device grows only while one node is Primary, and none is", _then_up(
            ManualTaskKind.EDIT_CONFIG, f"write primaries = 1 in [resource.{name}] of cluster.toml"
        )
    return None


# -- a disk that replaces another one ----------------------------------------------------------------------------------


def _refuse_small_replacement(asked: RuleContext) -> Found:
    """Refuse a new disk that is too small for the peer's data. DRBD would take the metadata and the disk, and drop the
    connection afterwards."""
    side, peer = asked.own_side, asked.peer_side
    if side.volume.backing_size is None or not peer.volume.size or not peer.attached or was_never_good(peer):
        return None
    if _usable_kib(side, 1) >= peer.volume.size:
        return None
    needed = format_size(peer.volume.size if side.volume.metadata_on else disk_kib_for_data(peer.volume.size, 1))
    return (
        f"the disk of {side.node} has {format_size(side.volume.backing_size)}, too little for the data of {peer.node}",
        _then_up(ManualTaskKind.REPLACE_DISK, f"give {side.node} a blank disk of at least {needed}", side.node),
    )


def _usable_kib(side: ResourceOnNode, peers: int) -> int:
    size = side.volume.backing_size or 0
    return size if side.volume.metadata_on else size - internal_metadata_kib(size, peers)


# -- a disk that has data ----------------------------------------------------------------------------------------------


def _refuse_metadata_over_data(asked: RuleContext) -> Found:
    """Refuse a step that could destroy data while the disk with the data has no metadata yet. Unmounting is asked for
    last, because clients wait from then on."""
    wanted = asked.wanted
    data, other = sorted(asked.resource_pair.sides, key=lambda side: side.node != wanted.data_on)
    named = data.node == wanted.data_on and (asked.step.kind is MAKE_ROOM or asked.step.node == data.node)
    if not named or data.volume.metadata is MetadataState.VALID or not was_never_good(other):
        return "a disk has been part of a pair, or cluster.toml does not name this one", Advice("look again", STATUS)
    if other.volume.holders or other.volume.contents is DiskContents.UNKNOWN:
        why = f"is in use by {', '.join(other.volume.holders)}" if other.volume.holders else "could not be read"
        return f"the disk of {other.node} would be overwritten, and {why}", advise_repair_on_node(other.node)
    if other.volume.contents not in BLANK:
        why = other.volume.signature or "it holds data"
        return f"the disk of {other.node} would be overwritten, and is not blank: {why}", wipe_advice(
            wanted,
            other.node,
            f"if it is the wrong disk, write another one for {other.node} as `disks` in cluster.toml",
        )
    if data.volume.room.data_kib is None:
        return _unknown_end_of_data(asked, data)
    return _refuse_if_data_cannot_fit(asked, data, data.volume.room.data_kib) or _refuse_disk_in_use(data)


def _unknown_end_of_data(asked: RuleContext, data: ResourceOnNode) -> Found:
    size = data.volume.backing_size or 0
    needed = format_size(disk_kib_for_data(size, asked.wanted.peer_count) - size)
    return (
        f"it is not known where the {data.volume.room.data_kind or 'data'} on the disk of {data.node} ends",
        Advice(
            "then, to create the metadata yourself",
            ("drbdadm", "create-md", asked.wanted.name),
            data.node,
            first=ManualTask(ManualTaskKind.DECIDE, f"enlarge both disks by {needed}", data.node),
        ),
    )


def _refuse_if_data_cannot_fit(asked: RuleContext, data: ResourceOnNode, data_kib: int) -> Found:
    peers = asked.wanted.peer_count
    needed = disk_kib_for_data(data_kib, peers)
    for side in (side for side in asked.resource_pair.sides if _usable_kib(side, peers) < data_kib):
        why = _why_disk_cannot_have(side, needed)
        if side.volume.metadata is MetadataState.VALID:
            why = f"the disk of {side.node} has {format_size(side.volume.backing_size)}, and has its metadata already"
        if why:
            fits = min(_usable_kib(one, peers) for one in asked.resource_pair.sides) // MIB
            shrink = (
                f", or shrink the file system on {data.node} to {fits} MiB"
                if data.volume.room.data_kind not in ("xfs", "LVM2_member")
                else ""
            )
            return (
                f"the {data.volume.room.data_kind} and DRBD's metadata need {needed // MIB} MiB, but {why}",
                _then_up(ManualTaskKind.DECIDE, f"enlarge the disk of {side.node}{shrink}", side.node),
            )
    return None


def _refuse_disk_in_use(data: ResourceOnNode) -> Found:
    if not data.volume.holders:
        return None
    mounts = data.volume.backing_mounts
    task = ManualTask(ManualTaskKind.DECIDE, "stop what uses the data, and remove its line from /etc/fstab", data.node)
    return f"both disks will do, but that of {data.node} is in use by {', '.join(data.volume.holders)}", Advice(
        command=("umount", *mounts) if mounts else UP,
        machine=data.node if mounts else "",
        cost="Clients wait until `orchestrate up` serves the data again",
        first=task,
    )


def _refuse_first_copy_that_loses_data(asked: RuleContext) -> Found:
    """Refuse a step towards the first copy if that copy would lose data. With too small a disk, DRBD would make the
    device as small as that disk, and cut the file system off."""
    data, other = sorted(asked.resource_pair.sides, key=lambda side: side.node != asked.wanted.data_on)
    if not is_named_source_of_first_copy(asked, data):
        return None
    if data.volume.contents in BLANK:
        words = f"write the right node or disk in [resource.{asked.wanted.name}], or remove data_on"
        return f"cluster.toml says that {data.node} has the data, but its disk is blank", _then_up(
            ManualTaskKind.DECIDE, words
        )
    if asked.step.kind is Action.FORCE_PRIMARY and asked.step.node != data.node:
        return f"{data.node} has the data, and would be overwritten", Advice("look again", STATUS)
    needed = data.volume.room.data_kib or _usable_kib(data, 1)
    small = next((side for side in (other, data) if _usable_kib(side, 1) < needed), None)
    if small is None:
        return None
    return (
        f"the disk of {small.node} has room for {format_size(_usable_kib(small, 1))}, and the data has "
        f"{format_size(needed)}",
        _then_up(ManualTaskKind.DECIDE, f"give {small.node} a larger disk", small.node),
    )


RULES: tuple[SafetyRule, ...] = (
    SafetyRule("room-on-every-disk", _refuse_growth_without_room),
    SafetyRule("grow-with-one-primary", _refuse_resize_of_incomplete_pair),
    SafetyRule("new-disk-fits", _refuse_small_replacement),
    SafetyRule("metadata-behind-data", _refuse_metadata_over_data),
    SafetyRule("first-copy-keeps-data", _refuse_first_copy_that_loses_data),
)
