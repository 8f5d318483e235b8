"""Safety rules about a backing disk and what it holds."""

from __future__ import annotations

from states.handshake import HandshakeVerdict, loses_no_writes
from states.machines.resource_pair import are_both_sides_new, only_activity_log_is_dirty
from states.model.consent import Consent
from states.model.copy_age import is_same_or_newer_generation
from states.model.facts import DrbdGeneration
from states.model.remedy import (
    STATUS,
    Advice,
    ManualTask,
    ManualTaskKind,
    advise_discarding,
    advise_script,
    orchestrate_command,
    task_then_retry_advice,
)
from states.model.resource_on_node import ResourceOnNode
from states.model.size_format import format_size
from states.model.state_enums import DiskContents, DiskState, MetadataState, Role
from states.model.step_kinds import Action
from states.rules import doubted_disk, found_disk_rules
from states.rules.backing_disk_repair import (
    advise_recording_disk_use,
    is_disk_use_unrecorded,
    is_held_only_by_device_mapper,
    untrusted_disk_advice,
    why_overwrite_would_lose_data,
)
from states.rules.rule_context_and_violation import (
    LVM_UNDER_DRBD,
    RuleContext,
    SafetyRule,
    advise_repair_on_node,
    how_to_free_backing_disk,
)
from states.subjects.splitbrain import rules as losses

Found = tuple[str, str | Advice] | None
LOOK_AGAIN = Advice("look again", STATUS)
BOTH_INCONSISTENT = Advice(
    command=orchestrate_command("explain", "both inconsistent"),
    first=ManualTask(ManualTaskKind.DECIDE, "decide which node has the right data"),
)
NEW_VOLUME = Advice(
    "to stop it",
    orchestrate_command("down"),
    cost="cluster.toml has a new volume, which is copied before the resource serves. "
    "Nothing is served until `orchestrate up` has added it",
)


def _refuse_create_md_on_used_disk(asked: RuleContext) -> Found:
    side = asked.own_side
    if side.volume.holders:
        return f"the device is in use by {', '.join(side.volume.holders)}", task_then_retry_advice(
            ManualTask(ManualTaskKind.DECIDE, f"stop what uses it, or write another {side.disk_setting}", side.node)
        )
    if side.volume.metadata is MetadataState.VALID:
        return "it already has DRBD metadata", LOOK_AGAIN
    new = asked.wanted.volume is not None and all(
        one.volume.metadata is MetadataState.MISSING for one in asked.resource_pair.sides
    )
    if new and asked.resource_pair.primary_sides:
        return f"{asked.resource_pair.primary_sides[0].node} is Primary", NEW_VOLUME
    if side.volume.metadata_on:  # others may have theirs on that device, too
        return (
            f"its metadata belongs on {side.volume.metadata_on}, and orchestrate creates metadata only at the end of a disk",
            Advice("to create it", ("drbdadm", "create-md", f"{asked.wanted.name}/{side.volume.number}"), side.node),
        )
    if side.volume.contents in (DiskContents.BLANK, DiskContents.ZEROS):
        return None
    if side.volume.contents is DiskContents.DATA:
        seen = f"the disk of {side.node} is not blank: {side.volume.signature or 'it holds data'}"
        return seen, _advise_on_disk_with_data(asked)
    return (
        f"it is not known whether the disk of {side.node} is blank, because it could not be read",
        advise_repair_on_node(side.node),
    )


def _advise_on_disk_with_data(asked: RuleContext) -> Advice:
    node, peer, wanted = asked.step.node, asked.peer_side, asked.wanted
    words = f"if it is the wrong disk, write the right one as {asked.own_side.disk_setting}"
    if (
        peer.volume.metadata is MetadataState.MISSING
        and wanted.volume is None
        and not (wanted.is_link or wanted.data_on)
    ):
        words += f'. To copy its data to {peer.node}, write data_on = "{node}" in [resource.{wanted.name}]'
    else:
        words += ". If it was part of this pair: `orchestrate explain 'A disk that is not blank'`"
    if wanted.skip_initial_sync:
        words += ". A wiped disk is not all zeros, so it needs skip_initial_sync = false"
    return found_disk_rules.wipe_advice(wanted, node, words)


def _refuse_force_primary_over_data(asked: RuleContext) -> Found:
    pair = asked.resource_pair
    # another volume of the resource is new; this one has its copy
    if asked.whole is not None and pair.is_connected_and_in_sync:
        return (f"{pair.primary_sides[0].node} is already Primary", NEW_VOLUME) if pair.primary_sides else None
    source = asked.step.kind is Action.FORCE_PRIMARY and is_named_source_of_first_copy(asked, asked.own_side)
    full = [side for side in pair.sides if not _is_disk_blank(side) and not (source and side.node == asked.step.node)]
    if full:
        return _describe_non_blank_disk(full[0]), BOTH_INCONSISTENT
    if not are_both_sides_new(pair):
        return (
            "a disk has held good data before, or its generation identifiers could not be read",
            "a first copy is made only between two new disks: orchestrate explain 'both inconsistent'",
        )
    if any(side.disk is not DiskState.INCONSISTENT for side in pair.sides):
        disks = f"the disks are {pair.sides[0].disk.value} and {pair.sides[1].disk.value}"
        return f"{disks}, and a first copy needs both to be Inconsistent", LOOK_AGAIN
    if pair.primary_sides:
        return (
            f"{pair.primary_sides[0].node} is already Primary",
            LOOK_AGAIN if asked.wanted.volume is None else NEW_VOLUME,
        )
    return (
        None
        if pair.is_connected
        else ("the two nodes are not connected, and the first copy needs a connection", LOOK_AGAIN)
    )


def _is_disk_blank(side: ResourceOnNode) -> bool:
    """Whether the device was read, and holds no data."""
    return side.volume.contents in (DiskContents.BLANK, DiskContents.ZEROS)


def _describe_non_blank_disk(side: ResourceOnNode) -> str:
    """Why a first copy to or from this side could lose data."""
    if side.volume.contents is DiskContents.DATA:
        return (
            f"the disk of {side.node} has new DRBD metadata, but also data. `orchestrate` does not know which node has "
            "the right data"
        )
    return f"the disk of {side.node} has new DRBD metadata, and it is not known whether it is blank"


def _refuse_skip_sync_unless_zeroed(asked: RuleContext) -> Found:
    seen = {side.node: side.volume.contents for side in asked.resource_pair.sides}
    bad = [node for node, contents in seen.items() if contents is not DiskContents.ZEROS]
    if not bad:
        return None
    return (
        f"the first copy can be skipped only if both disks are all zeros, which is not known of {' and '.join(bad)}",
        task_then_retry_advice(
            ManualTask(
                ManualTaskKind.EDIT_CONFIG,
                f"write skip_initial_sync = false in [resource.{asked.wanted.name}] of cluster.toml",
            )
        ),
    )


def _advise_giving_up_inconsistent_side(asked: RuleContext) -> Advice | None:
    """The way on if a side was invalidated while it was ahead. DRBD 9 does not copy to it unless it is told to."""
    sides, name = asked.resource_pair.sides, asked.wanted.name
    if {side.disk for side in sides} != {DiskState.INCONSISTENT, DiskState.UP_TO_DATE}:
        return None
    if any(side.identifiers is None for side in sides):
        return None
    return advise_discarding(name, next(side.node for side in sides if side.disk is DiskState.INCONSISTENT))


def was_never_good(side: ResourceOnNode) -> bool:
    """Whether this side was never part of a pair."""
    return side.volume.metadata is MetadataState.MISSING or (
        side.identifiers is not None and side.identifiers.just_created
    )


def is_named_source_of_first_copy(asked: RuleContext, side: ResourceOnNode) -> bool:
    """Whether cluster.toml says that this side has the data, and neither side was ever part of a pair."""
    wanted = asked.wanted
    return side.node == wanted.data_on and wanted.volume is None and all(map(was_never_good, asked.resource_pair.sides))


def _refuse_unsafe_connect(asked: RuleContext) -> Found:
    if losses.is_connect_covered_by_consent(losses.DiscardContext.of(asked)):
        return None
    pair, prediction = asked.resource_pair, asked.resource_pair.predicted_handshake
    if asked.step.kind is Action.ATTACH and not asked.own_side.trying:
        return None  # attaching is connecting only where the link is up
    if (
        asked.step.kind is Action.ATTACH
        and asked.own_side.role is Role.PRIMARY
        and not asked.peer_side.attached
        and _peer_has_newer_data(asked)
    ):
        seen = (
            f"{asked.own_side.node} is Primary without a disk, and the disk of {asked.peer_side.node} has the newer "
            "data"
        )
        return seen, Advice("to attach that disk first", ("drbdadm", "attach", asked.wanted.name), asked.peer_side.node)
    if prediction.verdict is HandshakeVerdict.UNKNOWN:
        armed = (
            asked.step.kind is Action.ATTACH
            and asked.own_side.identifiers is not None
            and asked.peer_side.identifiers is not None
        )
        apart = Advice(
            "so that the disk can be attached safely", ("drbdadm", "disconnect", asked.wanted.name), asked.own_side.node
        )
        known = {asked.facts.node(name).generation for name in asked.wanted.nodes} - {DrbdGeneration.UNKNOWN}
        again = (
            task_then_retry_advice(
                ManualTask(ManualTaskKind.REPAIR_NODE, "install the same version of DRBD on both nodes")
            )
            if len(known) > 1
            else _advise_giving_up_inconsistent_side(asked) or LOOK_AGAIN
        )
        return (
            f"what DRBD would do when the two nodes connect cannot be predicted: {prediction.why}",
            apart if armed else again,
        )
    if not prediction.will_connect or not loses_no_writes(prediction):
        return (
            f"connecting would end in {prediction.verdict.value}: {prediction.why}",
            "nothing was connected. To see what to type: orchestrate status. More: orchestrate explain split-brain",
        )
    target = None if prediction.source is None else pair.sides[1 - prediction.source]
    full = [side for side in pair.sides if not _is_disk_blank(side) and not is_named_source_of_first_copy(asked, side)]
    if prediction.verdict is HandshakeVerdict.BOTH_NEW and full:
        return _describe_non_blank_disk(full[0]), BOTH_INCONSISTENT
    new = target is not None and target.identifiers is not None and target.identifiers.just_created
    is_given_up = target is not None and (_was_initial_sync_interrupted(asked) or _is_emptied_victim(asked, target))
    if target is not None and new and not _is_disk_blank(target) and not is_given_up:
        return f"{target.node} would be overwritten: {_describe_non_blank_disk(target)}", BOTH_INCONSISTENT
    marked = sum(side.out_of_sync or 0 for side in pair.sides)
    nine = any(asked.facts.node(name).generation is DrbdGeneration.V9 for name in asked.wanted.nodes)
    source = None if prediction.source is None else pair.sides[prediction.source]
    if nine and source is not None and source.disk is DiskState.OUTDATED and not pair.primary_sides:
        name = asked.wanted.name
        trust = f"drbdadm disconnect {name}; drbdadm primary --force {name} && drbdadm secondary {name}"
        seen = f"{source.node} has the newest data but is marked Outdated, and DRBD 9 would pass that mark on"
        return seen, advise_script(source.node, "to remove the mark", trust)
    if (
        nine
        and marked
        and prediction.verdict is HandshakeVerdict.IN_SYNC
        and not only_activity_log_is_dirty(pair.sides)
    ):
        seen = f"{format_size(marked)} are marked as out of sync, and DRBD 9 would forget the marks when it connects"
        whole = any(side.disk is not DiskState.INCONSISTENT for side in pair.sides)
        task = ManualTask(ManualTaskKind.DECIDE, "decide which node has the right data")
        return seen, Advice(
            command=orchestrate_command("explain", "suspect" if whole else "both inconsistent"), first=task
        )
    return None


def _peer_has_newer_data(asked: RuleContext) -> bool:
    """Whether the handshake would copy from the peer. What the peer wrote for a Primary without a disk may be nowhere
    else."""
    source = asked.resource_pair.predicted_handshake.source
    return source is not None and asked.resource_pair.sides[source].node == asked.peer_side.node


def _is_emptied_victim(asked: RuleContext, target: ResourceOnNode) -> bool:
    """Whether a recovery has saved this side and given it new metadata: both nodes have that on record, and the other
    side still has the data that was chosen."""
    records = [asked.facts.node(name).recovery_record(asked.wanted.name) for name in asked.wanted.nodes]
    survivor = next(
        side for side in asked.facts.resource_sides(asked.wanted.name, asked.wanted.nodes) if side.node != target.node
    )
    return all(
        one is not None
        and one.saved
        and one.consent.victim == target.node
        and _descends_from_chosen(survivor, one.consent)
        for one in records
    )


def _descends_from_chosen(survivor: ResourceOnNode, consent: Consent) -> bool:
    chosen = dict(consent.shown)
    return all(
        now is not None and name in chosen and is_same_or_newer_generation(now, chosen[name])
        for name, now in survivor.shown
    )


def _was_initial_sync_interrupted(asked: RuleContext) -> bool:
    """Whether the data on a just created target is part of a first copy that `orchestrate` began. DRBD 9's target keeps
    "just created" until the copy ends.

    The source's node remembers that it was forced by us, which is only done to two blank sides, and its bitmap
    identifier says that the resync is still open.
    """
    source = asked.resource_pair.predicted_handshake.source
    if source is None:
        return False
    side = asked.resource_pair.sides[source]
    forced = any(
        claim.step == Action.FORCE_PRIMARY.value and claim.resource == asked.wanted.name and claim.code == 0
        for claim in asked.facts.node(side.node).claims
    )
    return forced and side.identifiers is not None and side.identifiers.bitmap != 0


def _refuse_disk_used_outside_drbd(asked: RuleContext) -> Found:
    for side in asked.resource_pair.sides:
        if side.volume.touched and not side.volume.holders:  # while it is still held, no-lvm-under-drbd says so
            return untrusted_disk_advice(asked.wanted.drbdadm_name, side)
    return None


def _refuse_deactivating_used_lvs(asked: RuleContext) -> Found:
    if asked.own_side.attached:
        return "DRBD uses the disk", LOOK_AGAIN
    return None if is_held_only_by_device_mapper(asked.own_side) else _refuse_backing_disk_in_use(asked)


def _refuse_lossy_invalidate(asked: RuleContext) -> Found:
    why = why_overwrite_would_lose_data(asked.resource_pair, asked.own_side)
    return None if why is None else (why, LVM_UNDER_DRBD)


def _refuse_backing_disk_in_use(asked: RuleContext) -> Found:
    if not asked.own_side.volume.holders or asked.own_side.attached:
        return None
    side = asked.own_side
    seen = f"the backing device is in use by {', '.join(side.volume.holders)}, so its data may have changed behind DRBD's back"
    if is_disk_use_unrecorded(side):
        return seen, advise_recording_disk_use(side)
    mounts = side.volume.backing_mounts
    if not mounts:
        return seen, task_then_retry_advice(
            ManualTask(ManualTaskKind.REPAIR_NODE, how_to_free_backing_disk(side), side.node)
        )
    return seen, Advice(
        command=("umount", *mounts),
        machine=side.node,
        first=ManualTask(ManualTaskKind.DECIDE, "save what was written there, which is on no other disk", side.node),
    )


RULES: tuple[SafetyRule, ...] = (
    *found_disk_rules.RULES,
    SafetyRule("no-create-md", _refuse_create_md_on_used_disk),
    SafetyRule("no-force-primary", _refuse_force_primary_over_data),
    SafetyRule("skip-only-zeros", _refuse_skip_sync_unless_zeroed),
    SafetyRule("look-before-connect", _refuse_unsafe_connect),
    SafetyRule("no-lvm-under-drbd", _refuse_backing_disk_in_use),
    SafetyRule("only-unused-volumes", _refuse_deactivating_used_lvs),
    SafetyRule("peer-has-all", _refuse_lossy_invalidate),
    SafetyRule("backing-touched", _refuse_disk_used_outside_drbd),
    *doubted_disk.RULES,
)
