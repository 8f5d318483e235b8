"""DRBD's own syntax: its files, and what `drbdadm dump` and `drbdsetup show` print. Pure, and never raises for what a
node prints."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import lru_cache

from attrs import frozen

TOKEN = re.compile(r'"((?:[^"\\\n]|\\.)*)"|([{};])|#[^\n]*|([^\s{};"#]+)')
"""A quoted text, in which `;` and `#` mean nothing special; a sign; a comment; a word."""


@frozen
class Statement:
    """Words up to a semicolon, without their quotes. The text has them from `start` to `end`, semicolon included."""

    words: tuple[str, ...]
    start: int
    end: int

    @property
    def option_name(self) -> str:
        """The option."""
        return self.words[0]

    @property
    def option_value(self) -> str:
        """What it is set to; an option without a value is switched on."""
        return " ".join(self.words[1:]) or "yes"


@frozen
class DrbdConfigSection:
    """`words { ... }`. The text has its inside from `start` to `end`, both braces excluded; `head` is where its first
    word begins."""

    words: tuple[str, ...]
    statements: tuple[Statement, ...]
    sections: tuple[DrbdConfigSection, ...]
    head: int
    start: int
    end: int

    @property
    def kind(self) -> str:
        """What sort of section it is: `net`, `on`, `resource`."""
        return self.words[0] if self.words else ""

    def subsections_of_kind(self, kind: str) -> Iterator[DrbdConfigSection]:
        """The sections of one kind directly in this one."""
        return (one for one in self.sections if one.kind == kind)

    def all_statements(self) -> Iterator[Statement]:
        """All statements, at whatever depth. A text may open more sections than Python has room to call itself."""
        left = [self]
        while left:
            section = left.pop()
            yield from section.statements
            left += reversed(section.sections)


class _UnclosedSection:
    """A section whose closing brace has not been read yet."""

    def __init__(self, words: tuple[str, ...], head: int, start: int) -> None:
        self.words, self.head, self.start = words, head, start
        self.statements: list[Statement] = []
        self.sections: list[DrbdConfigSection] = []

    def to_section(self, end: int) -> DrbdConfigSection:
        return DrbdConfigSection(self.words, tuple(self.statements), tuple(self.sections), self.head, self.start, end)


@lru_cache(4096)  # what one look prints of a large cluster has to fit, or the next finds none of it
def parse_drbd_config(text: str) -> DrbdConfigSection:
    """Parse a text into one section without words. The result is kept, because a node prints the same text in
    every look."""
    stack = [_UnclosedSection((), 0, 0)]
    words: list[str] = []
    begins = 0
    for match in TOKEN.finditer(text):
        quoted, sign, word = match.groups()
        if quoted is not None or word is not None:
            begins = begins if words else match.start()
            words.append(re.sub(r"\\(.)", r"\1", quoted) if quoted is not None else word)
        elif sign is not None:
            _handle_brace_or_semicolon(stack, sign, tuple(words), begins if words else match.start(), match)
            words = []
    while len(stack) > 1:
        last = stack.pop()
        stack[-1].sections.append(last.to_section(len(text)))
    return stack[0].to_section(len(text))


def _handle_brace_or_semicolon(
    stack: list[_UnclosedSection], sign: str, words: tuple[str, ...], begins: int, match: re.Match[str]
) -> None:
    if sign == "{":
        stack.append(_UnclosedSection(words, begins, match.end()))
    elif sign == ";" and words:
        stack[-1].statements.append(Statement(words, begins, match.end()))
    elif sign == "}" and len(stack) > 1:
        last = stack.pop()
        stack[-1].sections.append(last.to_section(match.start()))


def quote_if_needed(value: str) -> str:
    """Write a value so that DRBD reads it back unchanged."""
    if re.fullmatch(r"[A-Za-z0-9/._:+-]+", value):
        return value
    escaped = value.replace("\\", "\\\\").replace('"', '\\"')
    return f'"{escaped}"'
