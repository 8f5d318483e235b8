"""Finds what a person may have meant by a path that no version has. Runs on a node."""

from __future__ import annotations

import bisect
import difflib
import os
import unicodedata
from collections.abc import Sequence

from orchestrator.config.share import HIDDEN_FOLDERS
from orchestrator.subjects.placing.on_node import fold_case
from orchestrator.subjects.versions.copy_back import folder_at, status_of

MOST_SIMILAR = 5
MOST_COMPARED = 5000
"""difflib needs several seconds for 100,000 names."""


def folded(name: str) -> str:
    """Return the form that all spellings of a name have in common."""
    return fold_case(unicodedata.normalize("NFC", name))


def _names_in(top: int, names: Sequence[str]) -> list[str]:
    with folder_at(top, names) as folder:
        return [] if folder is None else os.listdir(folder)  # noqa: PTH208 - pathlib takes no descriptor


def spelling_of(top: int, names: Sequence[str]) -> list[str]:
    """Return the names of a missing path as they are spelled below `top`; none if it exists, or has no spelling.

    Windows ignores letter case and writes backslashes, and a Mac may write an umlaut as two characters."""
    with folder_at(top, names[:-1]) as folder:
        if not names or status_of(folder, names[-1]) is not None:
            return []
    spelled: list[str] = []
    for name in (part for typed in names for part in typed.split("\\") if part):
        alike = [one for one in _names_in(top, spelled) if folded(one) == folded(name)]
        if not alike or (not spelled and min(alike) in HIDDEN_FOLDERS):
            return []
        spelled.append(name if name in alike else min(alike))
    return spelled


def other_spelling(top: int, names: Sequence[str]) -> str:
    """Return `spelling_of` as a path, from its first wrong name on."""
    spelled = spelling_of(top, names)
    right = next((index for index, (one, typed) in enumerate(zip(spelled, names, strict=False)) if one != typed), 0)
    return "/".join(spelled[right:])


def similar_paths(tops: Sequence[int], names: Sequence[str]) -> list[str]:
    """Return paths that end with a name like the first of `names` that is missing below all `tops`. A user cannot look
    up the name of a deleted folder, and often remembers only a part of it."""
    for depth, name in enumerate(names):
        there = {one for top in tops for one in _names_in(top, names[:depth]) if depth or one not in HIDDEN_FOLDERS}
        if name not in there:
            typed, by_folded = folded(name), {folded(one): one for one in sorted(there)}
            alike = [one for one in by_folded if typed in one] or _close_matches(typed, sorted(by_folded))
            return ["/".join((*names[:depth], by_folded[one])) for one in alike[:MOST_SIMILAR]]
    return []


def _close_matches(typed: str, names: Sequence[str]) -> list[str]:
    """Return the names that resemble `typed`. `names` have to be sorted. In a large folder, only the neighbours in the
    alphabet are compared."""
    first = max(0, min(bisect.bisect(names, typed) - MOST_COMPARED // 2, len(names) - MOST_COMPARED))
    return difflib.get_close_matches(typed, names[first : first + MOST_COMPARED])
