"""Predicts the handshake of a pair from the decisions of both kernels."""

from __future__ import annotations

from functools import lru_cache
from itertools import product

from states.handshake.after_sb_policies import Winner
from states.handshake.inputs_and_verdicts import (
    ConnectRefusalReason,
    HandshakeDrbdVersion,
    HandshakePrediction,
    HandshakeSettings,
    HandshakeSide,
    HandshakeVerdict,
    first_incompatible_setting,
)
from states.handshake.kernel_outcome import (
    KernelOutcome,
    has_discard_my_data,
    is_disk_inconsistent,
    predict_kernel_outcome,
)
from states.handshake.kernel_view import KernelView, MissingFact
from states.model.fast_evolve import evolve
from states.model.generation_identifiers import JUST_CREATED, same_generation
from states.model.state_enums import Role

DISCONNECT_VERDICTS = (HandshakeVerdict.UNRELATED, HandshakeVerdict.SPLIT_BRAIN, HandshakeVerdict.REFUSED)
"""If either side drops the connection, that is the outcome; the most telling reason first."""


@lru_cache(maxsize=1024)  # the same two sides are asked about after every look
def predict(
    a: HandshakeSide, b: HandshakeSide, terms: HandshakeSettings, other: HandshakeSettings | None = None
) -> HandshakePrediction:
    """Predict what DRBD decides when these two sides connect. It never guesses: if a deciding fact is not known, the
    verdict is UNKNOWN.

    `terms` are a's settings, `other` b's (by default what a's require of it). Symmetric: swapping the sides, with their
    settings, gives the mirrored prediction.
    """
    a, b = evolve(a, name=a.name or "the first"), evolve(b, name=b.name or "the second")
    other = other or terms.required_peer_settings()
    if terms.generation is not other.generation:
        return _unknown_prediction(
            f"how DRBD {terms.generation.value} and {other.generation.value} compare with each other"
        )
    if setting := first_incompatible_setting(terms, other):
        return HandshakePrediction(
            HandshakeVerdict.REFUSED,
            ("", ""),
            f"incompatible settings: {setting} differs",
            refusal=ConnectRefusalReason.SETTINGS,
        )
    try:
        if terms.generation is HandshakeDrbdVersion.V9 and has_discard_my_data(a) and has_discard_my_data(b):
            why = "incompatible settings: both carry --discard-my-data"
            return HandshakePrediction(
                HandshakeVerdict.REFUSED, ("", ""), why, refusal=ConnectRefusalReason.BOTH_FLAGGED
            )
        return _merge_possible_predictions(
            [
                _combine_kernel_outcomes(one, two, terms, other)
                for one, two in product(
                    _side_per_reconnect_flag_value(a, terms), _side_per_reconnect_flag_value(b, terms)
                )
            ],
            (a, b),
        )
    except MissingFact as missing:
        return _unknown_prediction(str(missing))


def _unknown_prediction(what: str) -> HandshakePrediction:
    return HandshakePrediction(HandshakeVerdict.UNKNOWN, ("", ""), f"not known: {what}", discards=None)


def _side_per_reconnect_flag_value(side: HandshakeSide, terms: HandshakeSettings) -> list[HandshakeSide]:
    """Return the side once for each possible value of its RECONNECT flag, which cannot be read from outside the
    kernel."""
    if terms.generation is not HandshakeDrbdVersion.V9 or side.reconnecting is not None:
        return [side]
    # a connection since the crash would have ended the mark, or left a resync open
    if side.crashed and side.identifiers.bitmap == 0:
        return [evolve(side, reconnecting=False)]
    return [evolve(side, reconnecting=value) for value in (True, False)]


def _merge_possible_predictions(
    tried: list[HandshakePrediction], sides: tuple[HandshakeSide, HandshakeSide]
) -> HandshakePrediction:
    """Merge the possible predictions into one, if they agree or if none of them does harm. Otherwise the verdict is
    UNKNOWN.

    To connect without a resync is harm where blocks are marked: DRBD 9 forgets them (capture 40).
    """
    first = tried[0]
    rules = tuple("|".join(dict.fromkeys(each.rules[side] for each in tried)) for side in (0, 1))
    if all(evolve(each, rules=first.rules, why=first.why) == first for each in tried):
        return evolve(first, rules=(rules[0], rules[1]))
    forgets = any(each.verdict is HandshakeVerdict.IN_SYNC for each in tried) and any(side.dirty != 0 for side in sides)
    if forgets or any(not each.will_connect or each.discards != 0 or each.losers for each in tried):
        return _unknown_prediction("whether the kernels were connected before (RECONNECT), on which it depends")
    return HandshakePrediction(
        HandshakeVerdict.BITMAP_SYNC,
        (rules[0], rules[1]),
        "which node is copied from, if any, depends on whether the kernels were connected before"
        f" (RECONNECT); nothing is lost either way: {first.why}",
        full=any(each.full for each in tried),
    )


def _combine_kernel_outcomes(
    a: HandshakeSide, b: HandshakeSide, terms: HandshakeSettings, other: HandshakeSettings
) -> HandshakePrediction:
    """Combine the outcomes of both kernels into one prediction."""
    ours, theirs = predict_kernel_outcome(KernelView(a, b, terms)), predict_kernel_outcome(KernelView(b, a, other))
    rules = (ours.rule, theirs.rule)
    why = "; ".join(dict.fromkeys((*ours.why, *(theirs.why if theirs.end and not ours.end else ()))))
    for verdict in DISCONNECT_VERDICTS:
        if verdict in (ours.end, theirs.end):
            dropped = ours if ours.end is verdict else theirs
            return HandshakePrediction(
                verdict, rules, why, uncounted=ours.uncounted or theirs.uncounted, refusal=dropped.refusal
            )
    if ours.winner is not theirs.winner.from_peer_view():
        return evolve(
            _unknown_prediction(
                f"what follows when the two contradict each other: {a.name} goes by rule {ours.rule}, "
                f"{b.name} by rule {theirs.rule}"
            ),
            rules=rules,
        )
    full = ours.full or theirs.full
    losers, discards = _losing_sides_and_lost_kib(ours, (a, b), terms, full=full)
    return HandshakePrediction(
        _verdict_from_outcome(ours, a, b, full=full),
        rules,
        _append_out_of_sync_note(why, ours, (a, b), terms),
        source={Winner.ME: 0, Winner.PEER: 1}.get(ours.winner),
        full=full,
        losers=losers,
        discards=discards,
        uncounted=ours.uncounted or theirs.uncounted,
    )


def _verdict_from_outcome(now: KernelOutcome, a: HandshakeSide, b: HandshakeSide, *, full: bool) -> HandshakeVerdict:
    if now.split:
        return HandshakeVerdict.SPLIT_AUTO
    if now.reverted:
        return HandshakeVerdict.REVERTED
    if now.winner is Winner.NOBODY:
        new = all(side.identifiers.current & ~1 in (0, JUST_CREATED) for side in (a, b))
        return HandshakeVerdict.BOTH_NEW if new else HandshakeVerdict.IN_SYNC
    return HandshakeVerdict.FULL_SYNC if full else HandshakeVerdict.BITMAP_SYNC


def _losing_sides_and_lost_kib(
    now: KernelOutcome, sides: tuple[HandshakeSide, HandshakeSide], terms: HandshakeSettings, *, full: bool
) -> tuple[frozenset[int], int | None]:
    """Which sides may lose acknowledged writes the other does not have, and how many KiB at most."""
    targets = {Winner.ME: (1,), Winner.PEER: (0,), Winner.CHANCE: (0, 1), Winner.NOBODY: ()}[now.winner]
    lost = {
        at: _kib_lost_by_sync_target(
            now, sides[at], terms, full=full and not _is_target_ancestor_of_source(now, sides[at], sides[1 - at])
        )
        for at in targets
    }
    lost = {index: amount for index, amount in lost.items() if amount != 0}
    amounts = [amount for amount in lost.values() if amount is not None]
    return frozenset(lost), max(amounts, default=0) if len(amounts) == len(lost) else None


def _is_target_ancestor_of_source(now: KernelOutcome, target: HandshakeSide, source: HandshakeSide) -> bool:
    """Whether the source's data descends from the target's, and the target has written nothing of its own. That happens
    if the target was put back to a snapshot, for example."""
    own = target.identifiers
    still = own.bitmap == 0 and target.role is not Role.PRIMARY and not source.discard  # marks may be its activity log
    return (
        still
        and not (now.split or now.reverted)
        and any(same_generation(own.current, older) for older in source.identifiers.history)
    )


def _kib_lost_by_sync_target(
    now: KernelOutcome, target: HandshakeSide, terms: HandshakeSettings, *, full: bool
) -> int | None:
    """KiB of acknowledged writes that the target of this resync loses; None: some, nobody knows how many.

    - Split brain or reversal: its own marked blocks, if they count from the common point.
    - Full resync: unless it was never written, is Inconsistent or is the source's ancestor, what it holds cannot be
      told from what the source has.
    - Older by one step (bitmap resync): nothing. A crashed Primary rolls back writes it never acknowledged; with
      protocol A or B it acknowledged some before the peer had them.
    """
    if target.identifiers.current & ~1 in (0, JUST_CREATED) or is_disk_inconsistent(target):
        return 0
    if now.split or now.reverted:
        return None if now.uncounted or full else target.dirty
    if full or (target.crashed and terms.protocol != "C"):
        return None
    return 0


def _append_out_of_sync_note(
    why: str, now: KernelOutcome, sides: tuple[HandshakeSide, HandshakeSide], terms: HandshakeSettings
) -> str:
    """Add a note to `why` if blocks are marked, but no resync copies them. DRBD 8.4 keeps the marks, and DRBD 9 erases
    them (seen on both)."""
    marked = any(side.dirty for side in sides)
    new = all(side.identifiers.just_created for side in sides)
    if now.winner is not Winner.NOBODY or not marked or new:
        return why
    kept = "lose their marks" if terms.generation is HandshakeDrbdVersion.V9 else "stay marked"
    return f"{why}; blocks marked out of sync are not copied and {kept}"
