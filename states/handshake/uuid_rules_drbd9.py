"""How DRBD 9 compares two sets of generation identifiers, between two nodes: its rules by name, in its order.

The first row that applies answers; the name is what the kernel logs as `by rule=NAME`. Source of the facts: 9.2.18,
9.3.3 `drbd_receiver.c` (uuid comparison) and `drbd_main.c` (finished resyncs); captures of both. Both ends speak DRBD 9
(protocol 119 or later): the rows that exist for a peer running 8.4 are in UNMODELLED_KERNEL_RULES, with the others that
two nodes never meet.
"""

from __future__ import annotations

from states.handshake.kernel_view import (
    KernelView,
    MissingFact,
    UuidCompareResult,
    UuidCompareRule,
    lost_quorum_as_primary,
    require_reconnect_flag,
)
from states.model.generation_identifiers import JUST_CREATED

UNMODELLED_KERNEL_RULES = {
    "initial-handshake-changed": "a race inside one handshake; the kernel tries again by itself",
    "sync-source-peer-missed-finish": "only towards a peer that speaks a protocol below 110 (DRBD 8.4)",
    "sync-target-missed-finish": "only towards a peer that speaks a protocol below 110 (DRBD 8.4)",
    "sync-target-missed-start": "only towards a peer that speaks a protocol below 110 (DRBD 8.4)",
    "sync-source-missed-start": "only towards a peer that speaks a protocol below 110 (DRBD 8.4)",
    "bitmap-peer-other": "uses a bitmap kept for a third node",
    "bitmap-self-other": "uses a bitmap kept for a third node",
    "reconcile-bitmap": "needs a third node that was Primary and is lost (9.3.2 and later)",
    "reconcile-dagtag": "needs a third node that was Primary and is lost (9.3.2 and later)",
}


def _is_just_created_uuid(current: int) -> bool:
    """Whether a current identifier is that of a new disk. Zero counts as new, because it is from before DRBD 8.0.2."""
    return current in (0, JUST_CREATED)


def _same_current_uuid(v: KernelView) -> bool:
    return v.own_uuids.current == v.peer_uuids.current


def _i_missed_resync_end(v: KernelView) -> bool:
    """Whether this side was the source of a resync whose end only the peer saw.

    False if nothing is left to copy, because the kernel then only tidies up the identifiers.
    """
    mine, theirs = v.own_uuids, v.peer_uuids
    open_here = _same_current_uuid(v) and theirs.bitmap == 0 and mine.bitmap not in (0, mine.current)
    return open_here and v.has_out_of_sync_blocks


def _missed_resync_end_needs_retry(v: KernelView) -> bool:
    """Whether this side missed the end of a resync with nothing left to copy, and the protocol is too old to tidy up.
    The kernel then tries again and again."""
    mine, theirs = v.own_uuids, v.peer_uuids
    open_here = _same_current_uuid(v) and theirs.bitmap == 0 and mine.bitmap not in (0, mine.current)
    return open_here and not v.has_out_of_sync_blocks and v.terms.wire < 124


def _which_sides_lost_quorum(v: KernelView) -> tuple[bool, bool]:
    return lost_quorum_as_primary(v.me), lost_quorum_as_primary(v.peer)


def _crashed_with_async_protocol(v: KernelView) -> bool:
    """Whether exactly one side crashed as Primary under protocol A or B. That side becomes the source, because it may
    hold acknowledged writes that the survivor lacks."""
    return (
        _same_current_uuid(v)
        and v.terms.wire >= 121
        and v.terms.protocol in ("A", "B")
        and v.me.crashed != v.peer.crashed
    )


def _reconnecting_to_crashed_peer(v: KernelView) -> bool:
    """Whether the peer crashed while Primary, and this side stayed up and was connected until then."""
    return _same_current_uuid(v) and v.peer.crashed and require_reconnect_flag(v.me)


def _is_either_side_reconnecting(v: KernelView) -> bool:
    return _same_current_uuid(v) and (require_reconnect_flag(v.me) or require_reconnect_flag(v.peer))


def _are_both_sides_reconnecting(v: KernelView) -> bool:
    return _same_current_uuid(v) and require_reconnect_flag(v.me) and require_reconnect_flag(v.peer)


def _is_my_uuid_in_peer_history(v: KernelView) -> bool:
    """Whether this side's current identifier is in the visible part of the peer's history."""
    return v.own_uuids.current in v.peer_uuids.history_uuids


def _require_complete_uuid_history(v: KernelView) -> bool:
    """Return True, or raise MissingFact if a side may have more history than is visible. DRBD 9 keeps 32 history
    identifiers, and get-gi prints two."""
    for side in (v.me, v.peer):
        if side.identifiers.history[1] != 0:
            raise MissingFact(f"the history identifiers of {side.name} beyond the two that get-gi prints")
    return True


def _share_history_uuid(v: KernelView) -> bool:
    return bool({*v.own_uuids.history_uuids} & {*v.peer_uuids.history_uuids} - {0})


RULES_9: tuple[UuidCompareRule, ...] = (
    # Neither, or one of them, has ever held data.
    UuidCompareRule(
        "just-created-both",
        lambda v: _is_just_created_uuid(v.own_uuids.current) and _is_just_created_uuid(v.peer_uuids.current),
        UuidCompareResult.NO_SYNC,
        "neither disk has ever held data",
    ),
    UuidCompareRule(
        "just-created-self",
        lambda v: _is_just_created_uuid(v.own_uuids.current),
        UuidCompareResult.TARGET_FULL,
        "{me} has never held data, {peer} has",
    ),
    UuidCompareRule(
        "just-created-peer",
        lambda v: _is_just_created_uuid(v.peer_uuids.current),
        UuidCompareResult.SOURCE_FULL,
        "{peer} has never held data, {me} has",
    ),
    # Same current identifier: a resync whose end one side missed ...
    UuidCompareRule(
        "sync-source-missed-finish",
        _i_missed_resync_end,
        UuidCompareResult.SOURCE,
        "{me} was the source of a resync and missed its end",
    ),
    UuidCompareRule(
        "sync-target-peer-missed-finish",
        lambda v: _i_missed_resync_end(v.from_peer_view()),
        UuidCompareResult.TARGET,
        "{peer} was the source of a resync and missed its end",
    ),
    UuidCompareRule(
        "sync-source-missed-finish",
        _missed_resync_end_needs_retry,
        UuidCompareResult.RETRY,
        "a resync from {me} ended unheard: the kernels retry until the identifiers are tidied up",
    ),
    UuidCompareRule(
        "sync-target-peer-missed-finish",
        lambda v: _missed_resync_end_needs_retry(v.from_peer_view()),
        UuidCompareResult.RETRY,
        "a resync from {peer} ended unheard: the kernels retry until the identifiers are tidied up",
    ),
    # ... or only the link was away ...
    UuidCompareRule(
        "reconnected",
        lambda v: v.terms.wire >= 120 and _are_both_sides_reconnecting(v),
        UuidCompareResult.NO_SYNC,
        "both hold the same data, and only the connection was away",
    ),
    # ... or a Primary crashed, or lost quorum.
    UuidCompareRule(
        "crashed-primary",
        lambda v: _crashed_with_async_protocol(v) and v.me.crashed,
        UuidCompareResult.SOURCE,
        "{me} crashed while Primary and may hold acknowledged writes that {peer} lacks",
    ),
    UuidCompareRule(
        "crashed-primary",
        _crashed_with_async_protocol,
        UuidCompareResult.TARGET,
        "{peer} crashed while Primary and may hold acknowledged writes that {me} lacks",
    ),
    UuidCompareRule(
        "lost-quorum",
        lambda v: _same_current_uuid(v) and _which_sides_lost_quorum(v) == (False, True),
        UuidCompareResult.TARGET_IF_BOTH_FAILED,
        "{peer} lost quorum while Primary",
    ),
    UuidCompareRule(
        "lost-quorum",
        lambda v: _same_current_uuid(v) and _which_sides_lost_quorum(v) == (True, False),
        UuidCompareResult.SOURCE_IF_BOTH_FAILED,
        "{me} lost quorum while Primary",
    ),
    UuidCompareRule(
        "lost-quorum",
        lambda v: _same_current_uuid(v) and _which_sides_lost_quorum(v) == (True, True),
        UuidCompareResult.CHANCE,
        "both lost quorum while Primary: chance decides whose last writes stay",
    ),
    UuidCompareRule(
        "reconnected",
        lambda v: v.terms.wire < 120 and _are_both_sides_reconnecting(v),
        UuidCompareResult.NO_SYNC,
        "both hold the same data, and only the connection was away",
    ),
    # The kernel sets no name of its own for the next rows: from protocol 120 on it is still the one before.
    UuidCompareRule(
        "lost-quorum",
        _reconnecting_to_crashed_peer,
        UuidCompareResult.SOURCE_IF_BOTH_FAILED,
        "{peer} crashed while Primary, {me} survived",
    ),
    UuidCompareRule(
        "lost-quorum",
        lambda v: _reconnecting_to_crashed_peer(v.from_peer_view()),
        UuidCompareResult.TARGET_IF_BOTH_FAILED,
        "{me} crashed while Primary, {peer} survived",
    ),
    UuidCompareRule("lost-quorum", _is_either_side_reconnecting, UuidCompareResult.NO_SYNC, "both hold the same data"),
    UuidCompareRule(
        "both-off",
        lambda v: _same_current_uuid(v) and v.me.crashed and v.peer.crashed,
        UuidCompareResult.CHANCE,
        "both crashed while Primary: chance decides whose last writes stay",
    ),
    UuidCompareRule(
        "both-off",
        lambda v: _same_current_uuid(v) and v.me.crashed,
        UuidCompareResult.SOURCE_IF_BOTH_FAILED,
        "{me} crashed while Primary: the blocks it was writing are copied to {peer}",
    ),
    UuidCompareRule(
        "both-off",
        lambda v: _same_current_uuid(v) and v.peer.crashed,
        UuidCompareResult.TARGET_IF_BOTH_FAILED,
        "{peer} crashed while Primary: the blocks it was writing are copied to {me}",
    ),
    UuidCompareRule("both-off", _same_current_uuid, UuidCompareResult.NO_SYNC, "both hold the same data"),
    # One side is older.
    UuidCompareRule(
        "bitmap-peer",
        lambda v: v.own_uuids.current == v.peer_uuids.bitmap,
        UuidCompareResult.TARGET,
        "{peer} went on from exactly the data {me} holds",
    ),
    UuidCompareRule(
        "bitmap-self",
        lambda v: v.own_uuids.bitmap == v.peer_uuids.current,
        UuidCompareResult.SOURCE,
        "{me} went on from exactly the data {peer} holds",
    ),
    UuidCompareRule(
        "history-peer",
        lambda v: _is_my_uuid_in_peer_history(v) and not _is_my_uuid_in_peer_history(v.from_peer_view()),
        UuidCompareResult.TARGET_FULL,
        "{peer} held {me}'s data long ago: which blocks changed since is no longer recorded",
    ),
    UuidCompareRule(
        "history-self",
        lambda v: not _is_my_uuid_in_peer_history(v) and _is_my_uuid_in_peer_history(v.from_peer_view()),
        UuidCompareResult.SOURCE_FULL,
        "{me} held {peer}'s data long ago: which blocks changed since is no longer recorded",
    ),
    # Both went on from the same data.
    UuidCompareRule(
        "bitmap-both",
        lambda v: v.own_uuids.bitmap == v.peer_uuids.bitmap != 0,
        UuidCompareResult.SPLIT,
        "both went on from the same data on their own",
    ),
    UuidCompareRule(
        "history-both",
        _share_history_uuid,
        UuidCompareResult.SPLIT_LOST_COUNT,
        "both went on from data they shared long ago, each on its own",
    ),
    UuidCompareRule(
        "history-both",
        _require_complete_uuid_history,
        UuidCompareResult.UNRELATED,
        "the two nodes have no identifier in common",
    ),
)
