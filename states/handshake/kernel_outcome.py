"""Predicts what one kernel does after it has compared the identifiers. Disk states, policies, --discard-my-data and
roles can change the answer of that comparison.

`STEPS_84` and `STEPS_9` are the order in which the kernels ask. Source of the facts: sync handshake and state
reception in 8.4.12 and 9.3.3 `drbd_receiver.c`; captures (C01, C02, C08, 9's 30, 31, 35); live on 8.4.11.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from attrs import frozen

from states.handshake.after_sb_policies import Winner, split_brain_winner
from states.handshake.inputs_and_verdicts import (
    ConnectRefusalReason,
    HandshakeDrbdVersion,
    HandshakeSide,
    HandshakeVerdict,
    RrConflictPolicy,
)
from states.handshake.kernel_view import KernelView, MissingFact, UuidCompareResult, UuidCompareRule, require_known_role
from states.handshake.uuid_rules_drbd9 import RULES_9
from states.handshake.uuid_rules_drbd84 import RULES_84
from states.model.fast_evolve import evolve
from states.model.state_enums import DiskState, Role

DISK_STATES_WORST_FIRST = (
    DiskState.DISKLESS,
    DiskState.ATTACHING,
    DiskState.DETACHING,
    DiskState.FAILED,
    DiskState.NEGOTIATING,
    DiskState.INCONSISTENT,
    DiskState.OUTDATED,
    DiskState.CONSISTENT,
    DiskState.UP_TO_DATE,
)
"""Worst first, as DRBD ranks them."""


@frozen
class KernelOutcome:
    """What one side has decided so far.

    `winner` ME means SyncSource; NOBODY with `split` means an unresolved split brain, else no resync.
    """

    rule: str
    answer: UuidCompareResult
    why: tuple[str, ...]
    winner: Winner = Winner.NOBODY
    full: bool = False
    split: bool = False  # a split brain, solved or not
    uncounted: bool = False  # ... whose bitmaps do not count from a common point
    if_failed: bool = False  # the direction holds only if neither is Primary (DRBD 9)
    reverted: bool = False  # the newer side was made the target (DRBD 9)
    end: HandshakeVerdict | None = None  # the connection is dropped
    refusal: ConnectRefusalReason | None = None  # ... because of this, if it is REFUSED

    def with_changes(self, why: str, **changes: Any) -> KernelOutcome:
        """Return a copy of this outcome with the changes, and with `why` added to its reasons."""
        return evolve(self, why=(*self.why, why), **changes)


Step = Callable[[KernelView, KernelOutcome], KernelOutcome]


def disk_state_rank(side: HandshakeSide) -> int:
    """Return the rank of the side's disk state; higher is better. Raises MissingFact if the state is not known, or if
    the disk has no data to compare."""
    if side.disk is DiskState.UNKNOWN:
        raise MissingFact(f"the disk state of {side.name}")
    rank = DISK_STATES_WORST_FIRST.index(side.disk)
    if rank < DISK_STATES_WORST_FIRST.index(DiskState.INCONSISTENT):
        raise MissingFact(f"any data on {side.name}: its disk is {side.disk.value}, and nothing is compared")
    return rank


def is_disk_inconsistent(side: HandshakeSide) -> bool:
    """Whether the side's disk is Inconsistent, and so holds no usable data."""
    return disk_state_rank(side) == DISK_STATES_WORST_FIRST.index(DiskState.INCONSISTENT)


def has_discard_my_data(side: HandshakeSide) -> bool:
    """Whether --discard-my-data is in effect on this side. DRBD does not take the flag from a Primary, and drops it at
    a promotion (captures C02, C08)."""
    return side.discard and require_known_role(side) is not Role.PRIMARY


def winner_by_discard_flag(view: KernelView) -> Winner:
    """The side that wins by --discard-my-data; NOBODY if no side or both sides have the flag."""
    return {(True, False): Winner.PEER, (False, True): Winner.ME}.get(
        (has_discard_my_data(view.me), has_discard_my_data(view.peer)), Winner.NOBODY
    )


def compare_uuids(view: KernelView) -> KernelOutcome:
    """Compare the generation identifiers, and return the outcome of the first rule that applies."""
    table: tuple[UuidCompareRule, ...] = RULES_9 if view.terms.generation is HandshakeDrbdVersion.V9 else RULES_84
    rule = next(rule for rule in table if rule.when(view))
    a = rule.answer
    if a in (UuidCompareResult.SOURCE, UuidCompareResult.SOURCE_FULL, UuidCompareResult.SOURCE_IF_BOTH_FAILED):
        winner = Winner.ME
    elif a in (UuidCompareResult.TARGET, UuidCompareResult.TARGET_FULL, UuidCompareResult.TARGET_IF_BOTH_FAILED):
        winner = Winner.PEER
    else:
        winner = Winner.CHANCE if a is UuidCompareResult.CHANCE else Winner.NOBODY
    return KernelOutcome(
        rule.name,
        a,
        (rule.why.format(me=view.me.name, peer=view.peer.name),),
        winner,
        full=a in (UuidCompareResult.SOURCE_FULL, UuidCompareResult.TARGET_FULL),
        split=a in (UuidCompareResult.SPLIT, UuidCompareResult.SPLIT_LOST_COUNT),
        uncounted=a is UuidCompareResult.SPLIT_LOST_COUNT,
        if_failed=a in (UuidCompareResult.SOURCE_IF_BOTH_FAILED, UuidCompareResult.TARGET_IF_BOTH_FAILED)
        or (a is UuidCompareResult.CHANCE and view.terms.generation is HandshakeDrbdVersion.V9),
        end={
            UuidCompareResult.UNRELATED: HandshakeVerdict.UNRELATED,
            UuidCompareResult.NEEDS_91: HandshakeVerdict.REFUSED,
            UuidCompareResult.NEEDS_FEATURE: HandshakeVerdict.REFUSED,
            UuidCompareResult.RETRY: HandshakeVerdict.REFUSED,
        }.get(a),
        refusal={
            UuidCompareResult.NEEDS_91: ConnectRefusalReason.TOO_OLD,
            UuidCompareResult.NEEDS_FEATURE: ConnectRefusalReason.TOO_OLD,
            UuidCompareResult.RETRY: ConnectRefusalReason.RETRY,
        }.get(a),
    )


def decide_by_disk_states_84(view: KernelView, now: KernelOutcome) -> KernelOutcome:
    """If only one disk is Inconsistent, make the other disk the source. This holds whatever the identifiers say, even
    in a split brain."""
    if is_disk_inconsistent(view.me) == is_disk_inconsistent(view.peer):
        return now
    winner, bad = (Winner.PEER, view.me) if is_disk_inconsistent(view.me) else (Winner.ME, view.peer)
    return now.with_changes(
        f"{bad.name} is Inconsistent", winner=winner, full=now.full or now.uncounted, split=False, uncounted=False
    )


def decide_by_disk_states_9(view: KernelView, now: KernelOutcome) -> KernelOutcome:
    """Make the better disk the source if the identifiers only guess by who crashed, or if they say "no resync" and one
    disk is Inconsistent."""
    mine, theirs = disk_state_rank(view.me), disk_state_rank(view.peer)
    guessed = now.if_failed and now.rule in ("reconnected", "lost-quorum", "both-off")
    mended = now.answer is UuidCompareResult.NO_SYNC and is_disk_inconsistent(view.me) != is_disk_inconsistent(
        view.peer
    )
    if mine == theirs or not (guessed or mended):
        return now
    winner = Winner.ME if mine > theirs else Winner.PEER
    better, worse = (view.me, view.peer) if winner is Winner.ME else (view.peer, view.me)
    if worse.may_attach_as_up_to_date and better.disk is DiskState.UP_TO_DATE and winner is not now.winner:
        raise MissingFact("whether a disk that was up to date attaches as Consistent or UpToDate")
    return now.with_changes("the disk states decide", winner=winner, if_failed=False)


def resolve_split_by_policy(view: KernelView, now: KernelOutcome) -> KernelOutcome:
    """Resolve a split brain by the after-sb policies. If the bitmaps have no common starting point, the policies apply
    only with always-asbp, and then every block is copied."""
    if not now.split or now.winner is not Winner.NOBODY or (now.uncounted and not view.terms.always_asbp):
        return now
    winner, policy = (
        split_brain_winner(view),
        f"after-sb-{view.primary_count}pri {view.terms.after_sb_policy(view.primary_count).value}",
    )
    if winner is Winner.NOBODY:
        return now.with_changes(f"{policy} does not solve it")
    return now.with_changes(f"DRBD would follow {policy}", winner=winner, full=now.uncounted)


def resolve_split_by_quorum_9(view: KernelView, now: KernelOutcome) -> KernelOutcome:
    """Resolve a split brain in favour of the only side that has quorum, if quorum is configured."""
    if not view.terms.quorum or not now.split or (now.uncounted and not view.terms.always_asbp):
        return now
    mine, theirs = view.me.has_quorum, view.peer.has_quorum
    if mine is None or theirs is None:
        raise MissingFact("which node has quorum")
    if mine == theirs:
        return now
    return now.with_changes("DRBD would follow quorum", winner=Winner.ME if mine else Winner.PEER, full=now.uncounted)


def resolve_split_by_discard_flag(view: KernelView, now: KernelOutcome) -> KernelOutcome:
    """Resolve a split brain by --discard-my-data, if the policies have left it open. DRBD 9 copies every block if the
    bitmaps have no common starting point."""
    winner = winner_by_discard_flag(view)
    if not now.split or now.winner is not Winner.NOBODY or winner is Winner.NOBODY:
        return now
    full = now.uncounted and view.terms.generation is HandshakeDrbdVersion.V9
    return now.with_changes("DRBD would follow --discard-my-data", winner=winner, full=full)


def disconnect_if_split_unresolved(_: KernelView, now: KernelOutcome) -> KernelOutcome:
    """Drop the connection if no earlier step has resolved the split brain."""
    if not now.split or now.winner is not Winner.NOBODY:
        return now
    return now.with_changes("both drop the connection", end=HandshakeVerdict.SPLIT_BRAIN)


def refuse_inconsistent_source(view: KernelView, now: KernelOutcome) -> KernelOutcome:
    """Refuse a resync from an Inconsistent source, as DRBD 8.4 does. Raises MissingFact for DRBD 9, because its
    behaviour is not known."""
    if now.winner is Winner.NOBODY or not is_disk_inconsistent(view.me):
        return now
    if now.winner is Winner.PEER and not is_disk_inconsistent(view.peer):
        return now
    if now.winner is Winner.CHANCE or view.terms.generation is HandshakeDrbdVersion.V9:
        raise MissingFact("what becomes of a resync whose source is Inconsistent")
    if now.winner is Winner.PEER:
        return now
    return now.with_changes(
        f"{view.me.name} should be the source, but is Inconsistent",
        end=HandshakeVerdict.REFUSED,
        refusal=ConnectRefusalReason.NO_GOOD_SOURCE,
    )


def refuse_primary_as_sync_target(view: KernelView, now: KernelOutcome) -> KernelOutcome:
    """Refuse to make a Primary with good data the target, unless rr-conflict allows that.

    DRBD 9 checks this only if a block is marked.
    """
    if now.winner not in (Winner.PEER, Winner.CHANCE) or require_known_role(view.me) is not Role.PRIMARY:
        return now
    if disk_state_rank(view.me) < DISK_STATES_WORST_FIRST.index(DiskState.CONSISTENT) or now.if_failed:
        return now
    if view.terms.generation is HandshakeDrbdVersion.V9 and not view.has_out_of_sync_blocks:
        return now
    match view.terms.rr_conflict:
        case RrConflictPolicy.UNKNOWN:
            raise MissingFact("what rr-conflict says")
        case RrConflictPolicy.VIOLENTLY:
            return now.with_changes(f"{view.me.name} is Primary and gives in (rr-conflict violently)")
        case RrConflictPolicy.AUTO_DISCARD:
            return now
    if now.winner is Winner.CHANCE:
        raise MissingFact("who wins the race: a Primary that should become target refuses")
    return now.with_changes(
        f"{view.me.name} should become the target, but is Primary",
        end=HandshakeVerdict.REFUSED,
        refusal=ConnectRefusalReason.PRIMARY_IS_OLDER,
    )


def apply_discard_flag_reversal_9(view: KernelView, now: KernelOutcome) -> KernelOutcome:
    """Reverse the resync by --discard-my-data, if the new source has good data. DRBD 9 does that to *any* resync, split
    brain or not (capture 31)."""
    winner = winner_by_discard_flag(view)
    if view.terms.wire < 121 or Winner.NOBODY in (winner, now.winner) or winner is now.winner:
        return now
    source = view.me if winner is Winner.ME else view.peer
    if is_disk_inconsistent(source):
        return now.with_changes("--discard-my-data is ignored: the other node has no good data")
    if now.winner is Winner.CHANCE:
        return now.with_changes("--discard-my-data decides", winner=winner)
    return now.with_changes("--discard-my-data turns the resync round", winner=winner, reverted=not now.split)


def apply_rr_conflict_auto_discard_9(view: KernelView, now: KernelOutcome) -> KernelOutcome:
    """Apply rr-conflict auto-discard: a crashed Primary loses its extra writes to the side that is Primary now."""
    if view.terms.rr_conflict is not RrConflictPolicy.AUTO_DISCARD or now.rule != "crashed-primary" or now.full:
        return now
    target = view.me if now.winner is Winner.PEER else view.peer
    if require_known_role(target) is not Role.PRIMARY or disk_state_rank(target) < DISK_STATES_WORST_FIRST.index(
        DiskState.CONSISTENT
    ):
        return now
    if target is view.me and not view.has_out_of_sync_blocks:
        return now
    return now.with_changes(
        "turned round by rr-conflict auto-discard", winner=now.winner.from_peer_view(), reverted=True
    )


def handle_missed_resync_end_9(view: KernelView, now: KernelOutcome) -> KernelOutcome:
    """If one side missed the end of a resync, repeat that resync only if its source is UpToDate."""
    if not now.rule.endswith("missed-finish") or now.winner is Winner.NOBODY:
        return now
    source = view.me if now.winner is Winner.ME else view.peer
    if source.may_attach_as_up_to_date:
        raise MissingFact(f"whether {source.name} attaches as Consistent or UpToDate")
    if source.disk is DiskState.UP_TO_DATE:
        return now
    return now.with_changes(f"not done over: {source.name} is not UpToDate", winner=Winner.NOBODY, reverted=False)


def prefer_primary_after_crash_9(view: KernelView, now: KernelOutcome) -> KernelOutcome:
    """If the direction was guessed from crashes, the side that is Primary now becomes the source."""
    if not now.if_failed or view.primary_count == 0:
        return now
    if view.primary_count == 2:
        return now.with_changes("both are Primary: nothing is copied", winner=Winner.NOBODY)
    winner = Winner.ME if require_known_role(view.me) is Role.PRIMARY else Winner.PEER
    return now.with_changes("the one that is Primary is the source", winner=winner)


def refuse_disallowed_dual_primary(view: KernelView, now: KernelOutcome) -> KernelOutcome:
    """Refuse to connect two Primaries without allow-two-primaries."""
    if view.terms.allow_two_primaries or view.primary_count < 2:
        return now
    return now.with_changes(
        "both are Primary, and allow-two-primaries is no",
        end=HandshakeVerdict.REFUSED,
        refusal=ConnectRefusalReason.TWO_PRIMARIES,
    )


STEPS_84: tuple[Step, ...] = (
    decide_by_disk_states_84,
    resolve_split_by_policy,
    resolve_split_by_discard_flag,
    disconnect_if_split_unresolved,
    refuse_inconsistent_source,
    refuse_primary_as_sync_target,
    refuse_disallowed_dual_primary,
)
STEPS_9: tuple[Step, ...] = (
    decide_by_disk_states_9,
    resolve_split_by_quorum_9,
    resolve_split_by_policy,
    resolve_split_by_discard_flag,
    disconnect_if_split_unresolved,
    apply_discard_flag_reversal_9,
    refuse_primary_as_sync_target,
    apply_rr_conflict_auto_discard_9,
    handle_missed_resync_end_9,
    prefer_primary_after_crash_9,
    refuse_inconsistent_source,
    refuse_disallowed_dual_primary,
)


def predict_kernel_outcome(view: KernelView) -> KernelOutcome:
    """What one side's kernel decides."""
    now = compare_uuids(view)
    for step in STEPS_9 if view.terms.generation is HandshakeDrbdVersion.V9 else STEPS_84:
        if now.end:
            break
        now = step(view, now)
    return now
