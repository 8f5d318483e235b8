"""What `up` changes, as the pair's owner would say it."""

from __future__ import annotations

from collections.abc import Iterable

from attrs import frozen

CONSENT_RULE, YES_FLAG = "consent-to-loss", "--yes"


@frozen
class Change:
    """`words`: whole sentences, which are true both in a plan and afterwards. `needs_consent`: the change takes something
    away from clients or from the owner, or leaves files unserved."""

    words: str
    needs_consent: bool = False


def consent_to(changes: Iterable[Change]) -> frozenset[str]:
    """Return what a goal has as `agreed` if the owner agrees to these changes."""
    return frozenset(one.words for one in changes if one.needs_consent)


def lacking_consent(changes: Iterable[Change], agreed: frozenset[str]) -> list[Change]:
    """Return the changes that need a consent which `agreed` does not have. A consent is bound to the words that were
    shown."""
    return [one for one in changes if one.needs_consent and one.words not in agreed]
