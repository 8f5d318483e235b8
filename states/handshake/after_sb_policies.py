"""Who loses a split brain: the after-sb policies, as tables of tests tried in order.

Facts: after-sb recovery for 0, 1 and 2 Primaries in 8.4.12 and 9.3.3 `drbd_receiver.c` (the same in both), captures
C01, C06, C08, C09. A policy that is not valid for the number of Primaries resolves nothing ("Configuration error" in
the log).
"""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum

from states.handshake.kernel_view import KernelView, MissingFact, require_known_role, require_out_of_sync_kib
from states.model.state_enums import AfterSplitBrainPolicy, Role


class Winner(Enum):
    """The side whose data stays."""

    ME = "me"
    PEER = "peer"
    CHANCE = "chance"  # by who won the connection race: RESOLVE_CONFLICTS
    NOBODY = "nobody"  # unresolved

    def from_peer_view(self) -> Winner:
        """The same winner, seen from the other side."""
        return {Winner.ME: Winner.PEER, Winner.PEER: Winner.ME}.get(self, self)


Test = Callable[[KernelView], Winner]


def _was_primary_at_split(view: KernelView) -> tuple[int, int]:
    """Which sides were Primary when they lost each other: the lowest bit of the bitmap identifiers."""
    return view.me.identifiers.bitmap & 1, view.peer.identifiers.bitmap & 1


def older_primary_wins(view: KernelView) -> Winner:
    """Of one Primary at the split and one later, the earlier wins."""
    return {(0, 1): Winner.PEER, (1, 0): Winner.ME}.get(_was_primary_at_split(view), Winner.NOBODY)


def younger_primary_wins(view: KernelView) -> Winner:
    """Of one Primary at the split and one later, the later wins."""
    return older_primary_wins(view).from_peer_view()


def unchanged_side_loses(view: KernelView) -> Winner:
    """A side that changed nothing loses nothing."""
    match require_out_of_sync_kib(view.me), require_out_of_sync_kib(view.peer):
        case 0, 0:
            return Winner.CHANCE
        case 0, _:
            return Winner.PEER
        case _, 0:
            return Winner.ME
    return Winner.NOBODY


def fewer_changes_lose(view: KernelView) -> Winner:
    """The side with more changed blocks wins."""
    mine, theirs = require_out_of_sync_kib(view.me), require_out_of_sync_kib(view.peer)
    if mine == theirs:
        return Winner.CHANCE
    return Winner.ME if mine > theirs else Winner.PEER


NO_PRIMARY: dict[AfterSplitBrainPolicy, tuple[Test, ...]] = {
    AfterSplitBrainPolicy.DISCARD_YOUNGER_PRIMARY: (older_primary_wins, unchanged_side_loses, fewer_changes_lose),
    AfterSplitBrainPolicy.DISCARD_OLDER_PRIMARY: (younger_primary_wins, unchanged_side_loses, fewer_changes_lose),
    AfterSplitBrainPolicy.DISCARD_ZERO_CHANGES: (unchanged_side_loses,),
    AfterSplitBrainPolicy.DISCARD_LEAST_CHANGES: (fewer_changes_lose,),
    AfterSplitBrainPolicy.DISCARD_LOCAL: (lambda _: Winner.PEER,),
    AfterSplitBrainPolicy.DISCARD_REMOTE: (lambda _: Winner.ME,),
}
"""after-sb-0pri. The first test with a decision decides."""


def _winner_by_after_sb_0pri(view: KernelView) -> Winner:
    policy = view.terms.after_sb_0pri
    if policy is AfterSplitBrainPolicy.UNKNOWN:
        raise MissingFact("what after-sb-0pri says")
    decisions = (test(view) for test in NO_PRIMARY.get(policy, ()))
    return next((winner for winner in decisions if winner is not Winner.NOBODY), Winner.NOBODY)


def _primary_side_wins(view: KernelView) -> Winner:
    return Winner.ME if require_known_role(view.me) is Role.PRIMARY else Winner.PEER


def _no_winner(_: KernelView) -> Winner:
    return Winner.NOBODY


def _winner_by_consensus(view: KernelView) -> Winner:
    """The Secondary loses only if the policy for 0 Primaries decides the same."""
    winner = _winner_by_after_sb_0pri(view)
    if winner is Winner.CHANCE:
        raise MissingFact("who wins the race by which consensus is found between two sides without changes")
    return winner if winner is _primary_side_wins(view) else Winner.NOBODY


def _winner_by_call_pri_lost(view: KernelView) -> Winner:
    """call-pri-lost-after-sb: as 0pri says, but a losing Primary has to be demoted first, or its handler may reboot
    it.
    """
    winner = _winner_by_after_sb_0pri(view)
    if winner is Winner.NOBODY or (view.primary_count == 1 and winner is _primary_side_wins(view)):
        return winner
    raise MissingFact("whether the losing Primary can be demoted, or is rebooted by its pri-lost-after-sb handler")


ONE_PRIMARY: dict[AfterSplitBrainPolicy, Test] = {
    AfterSplitBrainPolicy.CONSENSUS: _winner_by_consensus,
    AfterSplitBrainPolicy.DISCARD_SECONDARY: _primary_side_wins,
    AfterSplitBrainPolicy.VIOLENTLY: _winner_by_after_sb_0pri,
    AfterSplitBrainPolicy.CALL_PRI_LOST: _winner_by_call_pri_lost,
}
"""after-sb-1pri."""

TWO_PRIMARIES: dict[AfterSplitBrainPolicy, Test] = {
    AfterSplitBrainPolicy.VIOLENTLY: _winner_by_after_sb_0pri,
    AfterSplitBrainPolicy.CALL_PRI_LOST: _winner_by_call_pri_lost,
}
"""after-sb-2pri."""


def split_brain_winner(view: KernelView) -> Winner:
    """The winner by the policy for this number of Primaries."""
    primaries = view.primary_count
    policy = view.terms.after_sb_policy(primaries)
    if policy is AfterSplitBrainPolicy.UNKNOWN:
        raise MissingFact(f"what after-sb-{primaries}pri says")
    if primaries == 0:
        return _winner_by_after_sb_0pri(view)
    table = ONE_PRIMARY if primaries == 1 else TWO_PRIMARIES
    return table.get(policy, _no_winner)(view)
