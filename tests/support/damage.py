"""Damages text as nodes, tools, disks and connections do: cut, doubled, late, in another language, with odd bytes, or
huge."""

from __future__ import annotations

import random
import re
from collections.abc import Callable

ODD = (
    "\0",
    "\x1b[31m",
    "\x85",
    "\u2028",
    "\x1c",
    "\f",
    "\r",
    "\ufffd",
    "\u0663",
    "\u00b2",
    "é",
    "\t",
    *'{}"\\=:,',
    "==",
)
"""A terminal's commands, line ends that only Python knows, digits that are none of ours, and the signs of every
format."""
GERMAN = {
    "not": "nicht",
    "missing": "fehlt",
    "Device or resource busy": "Das Gerät ist belegt",
    "Connected": "Verbunden",
    "running": "läuft",
    "Permission denied": "Keine Berechtigung",
    "yes": "ja",
    "no": "nein",
    ".": ",",
}
HUGE = 5_000
"""Digits: more than Python makes a number of."""


def _piece(dice: random.Random, text: str) -> tuple[int, int]:
    start = dice.randrange(len(text) + 1)
    return start, min(len(text), start + dice.choice((0, 1, 3, 20, 400)))


def cut(dice: random.Random, text: str) -> str:
    """The beginning, the end, or a piece is missing."""
    start, end = _piece(dice, text)
    return dice.choice((text[:start], text[start:], text[:start] + text[end:]))


def doubled(dice: random.Random, text: str) -> str:
    """A piece comes twice."""
    start, end = _piece(dice, text)
    return text[:end] + text[start:]


def late(dice: random.Random, text: str) -> str:
    """A line comes somewhere else."""
    lines = text.splitlines(keepends=True) or [""]
    line = lines.pop(dice.randrange(len(lines)))
    lines.insert(dice.randint(0, len(lines)), line)
    return "".join(lines)


def translated(dice: random.Random, text: str) -> str:
    """A word, everywhere."""
    word = dice.choice(tuple(GERMAN))
    return text.replace(word, GERMAN[word])


def odd(dice: random.Random, text: str) -> str:
    """Signs where none were."""
    start, end = _piece(dice, text)
    return text[:start] + dice.choice(ODD) + text[dice.choice((start, end)) :]


def huge(dice: random.Random, text: str) -> str:
    """A number, a word or a line without end."""
    found = [one.span() for one in re.finditer(dice.choice((r"\d+", r"\w+", r"[^\n]*\n", r"[^\w\s]")), text)]
    start, end = dice.choice(found or [(0, len(text))])
    return text[:start] + text[start:end] * (HUGE // max(1, end - start) + 1) + text[end:]


WAYS: tuple[Callable[[random.Random, str], str], ...] = (cut, doubled, late, translated, odd, huge)


def damaged(seed: int, samples: tuple[str, ...]) -> str:
    """One of the samples after one to three mishaps. All of it comes from one number."""
    dice = random.Random(seed)
    text = dice.choice(samples)
    for _ in range(dice.randint(1, 3)):
        text = dice.choice(WAYS)(dice, text)
    return text
