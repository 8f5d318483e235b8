"""Finds the known name that somebody probably meant: a command, a node, a key of cluster.toml, a topic."""

from __future__ import annotations

import difflib
from collections.abc import Iterable

MIN_SIMILARITY = 0.7
"""How alike two names have to be, from 0 to 1."""
MIN_SHORT_SIMILARITY = 0.5
"""The same for a word of two letters: one of them is right."""
MIN_PART_LETTERS, MAX_SUGGESTIONS = 3, 3
"""Letters of a part of a name, and names that are offered for it."""


def closest_name(typed: str, known: Iterable[str]) -> str:
    """The known name that is most like what was typed; "" if none is. Capitals, and `-` for `_`, make no difference."""
    return next(iter(closest_names(typed, known)), "")


def closest_names(typed: str, known: Iterable[str], alike: float = MIN_SIMILARITY) -> list[str]:
    """The same, with every known name that is as like it."""
    plain = {name: _normalize_name(name) for name in known}
    best = difflib.get_close_matches(_normalize_name(typed), sorted(set(plain.values())), 1, alike)
    least = min((name_similarity(typed, name) for name in best), default=0.0)
    return [name for name in plain if best and name_similarity(typed, name) >= least]


def name_similarity(one: str, other: str) -> float:
    """From 0 to 1: the same but for capitals, and `-` for `_`."""
    return difflib.SequenceMatcher(None, _normalize_name(other), _normalize_name(one)).ratio()


def did_you_mean_hint(typed: str, known: Iterable[str]) -> str:
    """A question to put behind the sentence that says there is no such name; "" if no known name is like it."""
    known = tuple(known)
    found = closest_names(
        typed, known, MIN_SIMILARITY if len(typed) > 2 else MIN_SHORT_SIMILARITY
    ) or _names_containing(typed, known)
    return f" Did you mean {' or '.join(map(repr, found))}?" if found else ""


def _names_containing(typed: str, known: Iterable[str]) -> list[str]:
    """Names of which a part was typed, such as `nas01` of linux-nas01. None if it is too short, or a part of too
    many."""
    found = [
        name for name in known if len(typed) >= MIN_PART_LETTERS and _normalize_name(typed) in _normalize_name(name)
    ]
    return found if len(found) <= MAX_SUGGESTIONS else []


def _normalize_name(name: str) -> str:
    return name.lower().replace("_", "-")
