"""How DRBD 8.3 and 8.4 compare two sets of generation identifiers: its rules 10 to 100, in its order.

The first row that applies answers; the name is the number the kernel logs as `by rule N`. Source of the facts: 8.4.12
`drbd_receiver.c` (uuid comparison), confirmed live on 8.4.11, row by row (`fixtures/handshake/cases-8.4.toml`); 8.3:
read in 8.3.16.

Rows 34, 35, 51 and 71 also repair identifiers in passing (a finished or a never started resync of which one side was
not told); the direction they answer already takes that into account, and nothing later looks at them again.
"""

from __future__ import annotations

from states.handshake.inputs_and_verdicts import HandshakeDrbdVersion
from states.handshake.kernel_view import KernelView, MissingFact, UuidCompareResult, UuidCompareRule, require_known_role
from states.model.state_enums import Role

RESYNC_STEP = 0x0001000000000000
"""A source that starts a resync gives the bitmap identifier this much more than the one it retires to its history."""


def _same_current_uuid(v: KernelView) -> bool:
    return v.own_uuids.current == v.peer_uuids.current


def _only_i_have_bitmap_uuid(v: KernelView) -> bool:
    """Whether both sides have the same current identifier, and only this side still has a bitmap identifier. One side
    has then missed the end or the start of a resync."""
    return _same_current_uuid(v) and v.me.identifiers.bitmap != 0 and v.peer.identifiers.bitmap == 0


def _only_peer_has_bitmap_uuid(v: KernelView) -> bool:
    return _only_i_have_bitmap_uuid(v.from_peer_view())


def _i_missed_resync_end(v: KernelView) -> bool:
    """Whether only the peer saw the resync finish. The peer has then moved this side's bitmap identifier to its
    history."""
    return v.own_uuids.bitmap == v.peer_uuids.newer and v.own_uuids.newer == v.peer_uuids.older


def _is_protocol_before_91(v: KernelView) -> bool:
    return v.terms.wire < 91


def _same_uuid_and_primary_crashed(v: KernelView) -> bool:
    return _same_current_uuid(v) and (v.me.crashed or v.peer.crashed)


def _has_primary_after_crash(v: KernelView) -> bool:
    """Whether a Primary crashed with equal current identifiers, and a side is Primary now. Always False for DRBD 8.3,
    which looks only at crashes, and not at the current roles."""
    return (
        _same_uuid_and_primary_crashed(v) and v.primary_count > 0 and v.terms.generation is not HandshakeDrbdVersion.V83
    )


def _i_missed_resync_start(v: KernelView) -> bool:
    """Whether the peer began a resync as source, and this side missed that. This side's current identifier is then the
    newest in the peer's history."""
    if v.own_uuids.current != v.peer_uuids.newer:
        return False
    by_history, by_step = (
        v.own_uuids.newer == v.peer_uuids.older,
        (v.peer_uuids.newer + RESYNC_STEP) % 2**64 == v.peer_uuids.bitmap,
    )
    if v.terms.generation is HandshakeDrbdVersion.V83 and by_history is not by_step:
        raise MissingFact("which protocol these two of 8.3 speak, on which it depends whether a resync was begun")
    return by_history if v.terms.wire < 96 else by_step


def _peer_missed_resync_start(v: KernelView) -> bool:
    return _i_missed_resync_start(v.from_peer_view())


def _share_history_uuid(v: KernelView) -> bool:
    return bool({*v.own_uuids.history_uuids} & {*v.peer_uuids.history_uuids})


RULES_84: tuple[UuidCompareRule, ...] = (
    # Neither, or one of them, has ever held data.
    UuidCompareRule(
        "10",
        lambda v: v.own_uuids.is_just_created and v.peer_uuids.is_just_created,
        UuidCompareResult.NO_SYNC,
        "neither disk has ever held data",
    ),
    UuidCompareRule(
        "20",
        lambda v: (v.own_uuids.is_just_created or v.own_uuids.current == 0) and not v.peer_uuids.is_just_created,
        UuidCompareResult.TARGET_FULL,
        "{me} has never held data, {peer} has",
    ),
    UuidCompareRule(
        "30",
        lambda v: not v.own_uuids.is_just_created and (v.peer_uuids.is_just_created or v.peer_uuids.current == 0),
        UuidCompareResult.SOURCE_FULL,
        "{peer} has never held data, {me} has",
    ),
    # Same current identifier: the end or the start of an earlier resync was not heard by one side ...
    UuidCompareRule(
        "30",
        lambda v: (_only_i_have_bitmap_uuid(v) or _only_peer_has_bitmap_uuid(v)) and _is_protocol_before_91(v),
        UuidCompareResult.NEEDS_91,
        "an earlier resync ended unheard, and protocol 91 is needed to tell",
    ),
    UuidCompareRule(
        "34",
        lambda v: _only_i_have_bitmap_uuid(v) and _i_missed_resync_end(v),
        UuidCompareResult.SOURCE,
        "{me} was the source of a resync and missed its end",
    ),
    UuidCompareRule(
        "36",
        _only_i_have_bitmap_uuid,
        UuidCompareResult.SOURCE,
        "{me} was the source of a resync that {peer} did not note",
    ),
    UuidCompareRule(
        "35",
        lambda v: _only_peer_has_bitmap_uuid(v) and _i_missed_resync_end(v.from_peer_view()),
        UuidCompareResult.TARGET,
        "{peer} was the source of a resync and missed its end",
    ),
    UuidCompareRule(
        "37",
        _only_peer_has_bitmap_uuid,
        UuidCompareResult.TARGET,
        "{peer} was the source of a resync that {me} did not note",
    ),
    # ... or a Primary crashed ...
    UuidCompareRule(
        "41",
        lambda v: _has_primary_after_crash(v) and not v.terms.write_same,
        UuidCompareResult.NEEDS_FEATURE,
        "a Primary crashed, one is Primary now, and the peers are too old to settle that",
    ),
    UuidCompareRule(
        "41",
        lambda v: _has_primary_after_crash(v) and v.primary_count == 2,
        UuidCompareResult.SPLIT_LOST_COUNT,
        "a Primary crashed, and both are Primary now with identifiers nobody renewed",
    ),
    UuidCompareRule(
        "41",
        lambda v: _has_primary_after_crash(v) and require_known_role(v.me) is Role.PRIMARY,
        UuidCompareResult.SOURCE,
        "a Primary crashed, and {me} is Primary now",
    ),
    UuidCompareRule(
        "41", _has_primary_after_crash, UuidCompareResult.TARGET, "a Primary crashed, and {peer} is Primary now"
    ),
    UuidCompareRule(
        "40",
        lambda v: _same_uuid_and_primary_crashed(v) and v.me.crashed and v.peer.crashed,
        UuidCompareResult.CHANCE,
        "both crashed while Primary: chance decides whose last writes stay",
    ),
    UuidCompareRule(
        "40",
        lambda v: _same_uuid_and_primary_crashed(v) and v.me.crashed,
        UuidCompareResult.SOURCE,
        "{me} crashed while Primary: the blocks it was writing are copied to {peer}",
    ),
    UuidCompareRule(
        "40",
        _same_uuid_and_primary_crashed,
        UuidCompareResult.TARGET,
        "{peer} crashed while Primary: the blocks it was writing are copied to {me}",
    ),
    # ... or only the link was away.
    UuidCompareRule("40", _same_current_uuid, UuidCompareResult.NO_SYNC, "both hold the same data"),
    # One side is older.
    UuidCompareRule(
        "50",
        lambda v: v.own_uuids.current == v.peer_uuids.bitmap,
        UuidCompareResult.TARGET,
        "{peer} went on from exactly the data {me} holds",
    ),
    UuidCompareRule(
        "51",
        lambda v: _i_missed_resync_start(v) and _is_protocol_before_91(v),
        UuidCompareResult.NEEDS_91,
        "a resync from {peer} never began here, and protocol 91 is needed to tell",
    ),
    UuidCompareRule(
        "51",
        _i_missed_resync_start,
        UuidCompareResult.TARGET,
        "a resync from {peer} to {me} was started and never reached {me}",
    ),
    UuidCompareRule(
        "60",
        lambda v: v.own_uuids.current in v.peer_uuids.history_uuids,
        UuidCompareResult.TARGET_FULL,
        "{peer} held {me}'s data long ago: which blocks changed since is no longer recorded",
    ),
    UuidCompareRule(
        "70",
        lambda v: v.own_uuids.bitmap == v.peer_uuids.current,
        UuidCompareResult.SOURCE,
        "{me} went on from exactly the data {peer} holds",
    ),
    UuidCompareRule(
        "71",
        lambda v: _peer_missed_resync_start(v) and _is_protocol_before_91(v),
        UuidCompareResult.NEEDS_91,
        "a resync to {peer} never began there, and protocol 91 is needed to tell",
    ),
    UuidCompareRule(
        "71",
        _peer_missed_resync_start,
        UuidCompareResult.SOURCE,
        "a resync from {me} to {peer} was started and never reached {peer}",
    ),
    UuidCompareRule(
        "80",
        lambda v: v.peer_uuids.current in v.own_uuids.history_uuids,
        UuidCompareResult.SOURCE_FULL,
        "{me} held {peer}'s data long ago: which blocks changed since is no longer recorded",
    ),
    # Both went on from the same data.
    UuidCompareRule(
        "90",
        lambda v: v.own_uuids.bitmap == v.peer_uuids.bitmap != 0,
        UuidCompareResult.SPLIT,
        "both went on from the same data on their own",
    ),
    # An unused history slot is zero, and zero equals zero: 8.4 calls any two devices with one a split brain.
    UuidCompareRule(
        "100",
        _share_history_uuid,
        UuidCompareResult.SPLIT_LOST_COUNT,
        "both went on from data they shared long ago, each on its own",
    ),
    UuidCompareRule("100", lambda _: True, UuidCompareResult.UNRELATED, "the two nodes have no identifier in common"),
)
