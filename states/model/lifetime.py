"""How a pair notices that one of its nodes was restored from a snapshot. To DRBD, such a node has only lost its power.

Each node counts on its system disk while the copies are in sync, and notes the other node's count. A restored node has
a lower count than its peer has noted.
"""

from __future__ import annotations

from attrs import frozen

LIFETIME_PATH = "/var/lib/orchestrate/lifetime"
SET_BACK = "set-back"


@frozen
class Lifetime:
    """`is_set_back`: this node has noticed that, and knows it also while its peer is away."""

    own: int
    of_peer: int
    is_set_back: bool = False

    def is_behind(self, peer: Lifetime) -> bool:
        """The peer may have read one count that a power cut has then undone."""
        return self.is_set_back or self.own + 1 < peer.of_peer

    def __str__(self) -> str:
        return f"{self.own} {self.of_peer}" + f" {SET_BACK}" * self.is_set_back

    @classmethod
    def parse(cls, line: str) -> Lifetime | None:
        """None if the node has no such record, or a damaged one."""
        words = line.split()
        if len(words) < 2 or not all(one.isascii() and one.isdecimal() and len(one) < 20 for one in words[:2]):
            return None
        return cls(int(words[0]), int(words[1]), SET_BACK in words)


def next_lifetime(own: Lifetime | None, peer: Lifetime | None, *, is_in_sync: bool) -> Lifetime | None:
    """Return what a node is to note next; None if its record stays. `peer`: the other node's record."""
    if own is not None and own.is_set_back:
        return None
    if own is not None and peer is not None and own.is_behind(peer):
        return Lifetime(own.own, own.of_peer, is_set_back=True)
    if not is_in_sync:
        return None
    return Lifetime(max(own.own if own else 0, peer.of_peer if peer else 0) + 1, peer.own if peer else 0)
