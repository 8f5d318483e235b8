"""What somebody agreed to lose: whose changes of which resource, on seeing which generation identifiers.

A consent holds as long as both sides still have the identifiers that were shown, the "was Primary" bit apart (a
demotion clears it). It is kept on both nodes, with the place of the archive, so that another machine with an empty
journal can go on.
"""

from __future__ import annotations

import hashlib
from urllib.parse import quote, unquote

from attrs import frozen

from states.model.generation_identifiers import Identifiers

NOTHING_CHANGED = "zero-change"
"""`by` of a consent nobody had to give: the victim has changed nothing since the two parted."""
NOT_SAVED = "not-saved:"
"""How the place of an archive begins where there is none, by the operator's own reason."""


@frozen
class Consent:
    """The changes of `victim` may go. `shown`: node and identifiers, as they were when this was decided; of several
    volumes each, as NODE/NUMBER. `by`: who decided."""

    resource: str
    victim: str
    shown: tuple[tuple[str, Identifiers], ...]
    by: str = ""

    @property
    def survivor(self) -> str:
        """The node whose data stays."""
        return next(node for node in (name.partition("/")[0] for name, _ in self.shown) if node != self.victim)

    @property
    def identifiers_token(self) -> str:
        """Ten characters that name what was shown: another pair of identifiers, another token."""
        return hash_identifiers(self.resource, self.shown)

    def is_about_nodes(self, nodes: tuple[str, ...]) -> bool:
        """These nodes are its victim and its survivor."""
        return set(nodes) == {self.victim, self.survivor}

    def is_same_decision(self, other: Consent) -> bool:
        """The same victim, on seeing the same identifiers."""
        return (self.victim, self.identifiers_token) == (other.victim, other.identifiers_token)

    def is_still_valid(self, seen: tuple[tuple[str, Identifiers | None], ...]) -> bool:
        """Both sides still have what was shown."""
        return (
            all(ids is not None for _, ids in seen) and hash_identifiers(self.resource, seen) == self.identifiers_token
        )


@frozen
class RecoveryRecord:
    """What a node has on its disk of a recovery. `saved`: where the verified archive is; "" before, NOT_SAVED if
    waived."""

    consent: Consent
    saved: str = ""

    def to_line(self) -> str:
        """One line of words without spaces, for the node's file."""
        sides = [f"{node}={ids.text_without_primary_bit}" for node, ids in self.consent.shown]
        return " ".join(
            (self.consent.victim, quote(self.consent.by) or "-", quote(self.saved, safe="/:") or "-", *sides)
        )

    @classmethod
    def parse(cls, resource: str, line: str) -> RecoveryRecord:
        """Read such a line. Raises ValueError on anything else."""
        words = line.split()
        if len(words) < 5:
            raise ValueError(f"not a record of a recovery: {line!r}")
        victim, by, saved = (unquote(word) for word in words[:3])
        shown = tuple(
            (node, Identifiers.parse_without_flags(numbers))
            for node, _, numbers in (word.rpartition("=") for word in words[3:])
        )
        consent = Consent(resource, victim, shown, "" if by == "-" else by)
        return cls(consent, "" if saved == "-" else saved)


def hash_identifiers(resource: str, sides: tuple[tuple[str, Identifiers | None], ...]) -> str:
    """The token of a pair of identifiers. Sides that were not read give a token that no consent has."""
    words = sorted(f"{node}={ids.text_without_primary_bit if ids is not None else 'unread'}" for node, ids in sides)
    return hashlib.sha256("\n".join((resource, *words)).encode()).hexdigest()[:10]
