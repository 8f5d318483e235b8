"""Safety rules about a backing disk and what it holds."""

from __future__ import annotations

from states.amounts import size_words
from states.facts import Generation, Side
from states.goal import Do
from states.handshake import Verdict, discards_nothing
from states.machines.pair import blank_pair, only_activity_log
from states.remedy import STATUS, Advice, ByHand, Task, ours, then_again
from states.rules import recovery as losses
from states.rules.asked import Asked, Rule, rule
from states.rules.repair import peer_has_all, record_first, releasable, touched_disk, unnoted
from states.vocabulary import Contents, DiskState, Metadata, Role

Found = tuple[str, str | Advice] | None
LOOK_AGAIN = Advice("look again", STATUS)
BOTH_INCONSISTENT = Advice(command=ours("explain", "both inconsistent"), first=Task(ByHand.DECIDE, "decide which node has the right data"))
NEW_VOLUME = Advice("to stop it", ours("down"), cost="cluster.toml has a new volume, which is copied before the resource serves. "
                    "Nothing is served until `orchestrate up --apply-config` has added it")


def _no_create_md(asked: Asked) -> Found:
    side = asked.side
    if side.holders:
        return f"the device is in use by {', '.join(side.holders)}", then_again(
            Task(ByHand.DECIDE, "stop what uses it, or name another disk in cluster.toml", side.node))
    if side.metadata is Metadata.VALID:
        return "it already has DRBD metadata", LOOK_AGAIN
    new = asked.wanted.volume is not None and all(one.metadata is Metadata.MISSING for one in asked.pair.sides)
    if new and asked.pair.primaries:
        return f"{asked.pair.primaries[0].node} is Primary", NEW_VOLUME
    if side.metadata_on:  # others may have theirs on that device, too
        return (f"its metadata belongs on {side.metadata_on}, and orchestrate creates metadata only at the end of a disk",
                Advice("to create it", ("drbdadm", "create-md", f"{asked.wanted.name}/{side.volume}"), side.node))
    if side.contents in (Contents.BLANK, Contents.ZEROS):
        return None
    if side.contents is Contents.DATA:
        return (
            f"the disk of {side.node} is not blank: {side.signature or 'it holds data'}",
            Advice("if it is the right one", ours("explain", "A disk that is not blank"), first=Task(
                ByHand.DECIDE, "if it is the wrong disk, write the right one as `disk` or `disks` in cluster.toml", side.node)),
        )
    return (f"it is not known whether the disk of {side.node} is blank, because it could not be read",
            "to see why: orchestrate status --why; then run the same command again")


def _no_force_primary(asked: Asked) -> Found:
    pair = asked.pair
    if asked.whole is not None and pair.at_rest:  # another volume of the resource is new; this one has its copy
        return (f"{pair.primaries[0].node} is already Primary", NEW_VOLUME) if pair.primaries else None
    full = [side for side in pair.sides if not _untouched(side)]
    if full:
        return _may_hold_data(full[0]), BOTH_INCONSISTENT
    if not blank_pair(pair):
        return ("a side has held good data before, or its generation identifiers could not be read",
                "a first copy is made only between two new sides: orchestrate explain 'both inconsistent'")
    if any(side.disk is not DiskState.INCONSISTENT for side in pair.sides):
        disks = f"the disks are {pair.sides[0].disk.value} and {pair.sides[1].disk.value}"
        return f"{disks}, and a first copy needs both to be Inconsistent", LOOK_AGAIN
    if pair.primaries:
        return (f"{pair.primaries[0].node} is already Primary",
                LOOK_AGAIN if asked.wanted.volume is None else NEW_VOLUME)
    return None if pair.met else (
        "the two sides are not connected, and the first copy needs a connection", LOOK_AGAIN)


def _untouched(side: Side) -> bool:
    """The device was read, and holds no data."""
    return side.contents in (Contents.BLANK, Contents.ZEROS)


def _may_hold_data(side: Side) -> str:
    """Why a first copy to or from this side could lose data."""
    if side.contents is Contents.DATA:
        return f"the disk of {side.node} has new DRBD metadata, but also data. `orchestrate` does not know which node has the right data"
    return f"the disk of {side.node} has new DRBD metadata, and it is not known whether it is blank"


def _skip_only_zeros(asked: Asked) -> Found:
    seen = {side.node: side.contents for side in asked.pair.sides}
    bad = [node for node, contents in seen.items() if contents is not Contents.ZEROS]
    if not bad:
        return None
    return (f"the first copy can be skipped only if both disks are all zeros, which is not known of {' and '.join(bad)}",
            then_again(Task(ByHand.EDIT_CONFIG, f"write skip_initial_sync = false in [resource.{asked.wanted.name}] of cluster.toml")))


def _look_before_connect(asked: Asked) -> Found:
    if losses.covered(asked.loss):
        return None
    pair, prediction = asked.pair, asked.pair.prediction
    if asked.step.do is Do.ATTACH and not asked.side.trying:
        return None  # attaching is connecting only where the link is up
    if asked.step.do is Do.ATTACH and asked.side.role is Role.PRIMARY and not asked.peer.attached and _peer_is_newer(asked):
        seen = f"{asked.side.node} is Primary without a disk, and the disk of {asked.peer.node} has the newer data"
        return seen, Advice("to attach that disk first", ("drbdadm", "attach", asked.wanted.name), asked.peer.node)
    if prediction.verdict is Verdict.UNKNOWN:
        armed = asked.step.do is Do.ATTACH and asked.side.identifiers is not None and asked.peer.identifiers is not None
        apart = Advice("so that the disk can be attached safely", ("drbdadm", "disconnect", asked.wanted.name), asked.side.node)
        known = {asked.facts.node(name).generation for name in asked.wanted.nodes} - {Generation.UNKNOWN}
        again = then_again(Task(ByHand.REPAIR_NODE, "install the same version of DRBD on both nodes")) if len(known) > 1 else LOOK_AGAIN
        return (f"what DRBD would do when the two sides connect cannot be predicted: {prediction.why}", apart if armed else again)
    if not prediction.connects or not discards_nothing(prediction):
        return (f"connecting would end in {prediction.verdict.value}: {prediction.why}",
                "nothing was connected. To see what to type: orchestrate status. More: orchestrate explain split-brain")
    target = None if prediction.source is None else pair.sides[1 - prediction.source]
    full = [side for side in pair.sides if not _untouched(side)]
    if prediction.verdict is Verdict.BOTH_NEW and full:
        return _may_hold_data(full[0]), BOTH_INCONSISTENT
    new = target is not None and target.identifiers is not None and target.identifiers.just_created
    if target is not None and new and not _untouched(target) and not _first_copy_cut_short(asked):
        return f"{target.node} would be overwritten: {_may_hold_data(target)}", BOTH_INCONSISTENT
    marked = sum(side.out_of_sync or 0 for side in pair.sides)
    nine = any(asked.facts.node(name).generation is Generation.V9 for name in asked.wanted.nodes)
    if nine and marked and prediction.verdict is Verdict.IN_SYNC and not only_activity_log(pair.sides):
        seen = f"{size_words(marked)} are marked as out of sync, and DRBD 9 would forget the marks when it connects"
        whole = any(side.disk is not DiskState.INCONSISTENT for side in pair.sides)
        return seen, f"""orchestrate explain {"suspect" if whole else "'both inconsistent'"}"""
    return None


def _peer_is_newer(asked: Asked) -> bool:
    """The handshake would copy from the peer. What the peer wrote for a Primary without a disk may be nowhere else."""
    source = asked.pair.prediction.source
    return source is not None and asked.pair.sides[source].node == asked.peer.node


def _first_copy_cut_short(asked: Asked) -> bool:
    """What the just created target holds is part of a first copy of ours: DRBD 9's target keeps "just created" until its end.

    The source's node remembers that it was forced by us, which is only done to two blank sides, and its bitmap identifier
    says that the resync is still open.
    """
    source = asked.pair.prediction.source
    if source is None:
        return False
    side = asked.pair.sides[source]
    forced = any(
        claim.step == Do.FORCE_PRIMARY.value and claim.resource == asked.wanted.name and claim.code == 0
        for claim in asked.facts.node(side.node).claims
    )
    return forced and side.identifiers is not None and side.identifiers.bitmap != 0


def _backing_touched(asked: Asked) -> Found:
    for side in asked.pair.sides:
        if side.touched and not side.holders:  # while it is still held, no-lvm-under-drbd says so
            return touched_disk(asked.wanted.label, side)
    return None


def _only_unused_volumes(asked: Asked) -> Found:
    if asked.side.attached:
        return "DRBD uses the disk", LOOK_AGAIN
    return None if releasable(asked.side) else _no_lvm_under_drbd(asked)


def _peer_has_all(asked: Asked) -> Found:
    why = peer_has_all(asked.pair, asked.side)
    return None if why is None else (why, losses.LVM_UNDER_DRBD)


def _no_lvm_under_drbd(asked: Asked) -> Found:
    if not asked.side.holders or asked.side.attached:
        return None
    side = asked.side
    seen = f"the backing device is in use by {', '.join(side.holders)}, so its data may have changed behind DRBD's back"
    if unnoted(side):
        return seen, record_first(side)
    mounts = [one.removeprefix("mount:") for one in side.holders if one.startswith("mount:")]
    if not mounts:
        return seen, then_again(Task(ByHand.REPAIR_NODE, losses.let_go(side), side.node))
    return seen, Advice(command=("umount", *mounts), machine=side.node,
                        first=Task(ByHand.DECIDE, "save what was written there, which is on no other disk", side.node))


RULES: tuple[Rule, ...] = (
    rule("no-create-md", _no_create_md, Do.CREATE_METADATA),
    rule("no-force-primary", _no_force_primary, Do.FORCE_PRIMARY, Do.CLEAR_BITMAP),
    rule("skip-only-zeros", _skip_only_zeros, Do.CLEAR_BITMAP),
    rule("look-before-connect", _look_before_connect, Do.CONNECT, Do.ATTACH),
    rule("no-lvm-under-drbd", _no_lvm_under_drbd, Do.CREATE_METADATA, Do.ATTACH),
    rule("only-unused-volumes", _only_unused_volumes, Do.RELEASE),
    rule("peer-has-all", _peer_has_all, Do.DISTRUST),
    rule("backing-touched", _backing_touched, Do.CONNECT, Do.ATTACH, Do.PROMOTE, Do.PROMOTE_ALONE),
)
