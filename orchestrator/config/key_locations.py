"""Finds the lines of the keys in a text that tomllib has read: tomllib itself does not tell them."""

from __future__ import annotations

import re
import tomllib
from bisect import bisect_left

from attrs import define, field, frozen

TOKEN = re.compile(
    r'''
    (?P<comment>\#[^\n]*)
  | (?P<text>"""(?:[^"\\]+|\\.|"(?!""))*+""""{0,2}
            | \'\'\'(?:[^']+|'(?!\'\'))*+\'\'\''{0,2} | "(?:[^"\\\n]+|\\[^\n])*+" | '[^'\n]*+')
  | (?P<blank>[ \t]+)
  | (?P<line>\n)
  | (?P<word>[A-Za-z0-9_+:-]+)
  | (?P<sign>.)
''',
    re.VERBOSE | re.DOTALL,
)
MOST_PARTS = 100
"""Parts of one key, such as a.b.c. tomllib takes minutes for a key with 50000."""

Key = tuple[str, ...]


@frozen
class KeyLocation:
    """Where a key stands, and its value as it is written; "" for a table."""

    line: int
    written: str = ""


@define
class KeyLocator:
    """The place of each key and section of a text. The text is read when the first one is asked for."""

    text: str
    _found: dict[Key, KeyLocation] = field(factory=dict)
    _names: dict[str, KeyLocation] = field(factory=dict)
    _read: bool = False

    def all_locations(self) -> dict[Key, KeyLocation]:
        """Every key with its place, in the order of the file."""
        if not self._read:
            self._read = True
            _TomlKeyScanner(self.text, self._found).scan_document()
        return self._found

    def locate(self, key: Key) -> KeyLocation:
        """The place of a key, or of the nearest section around it. The last line if the file has none of them."""
        known = self.all_locations()
        for length in range(len(key), 0, -1):
            if key[:length] in known:
                return known[key[:length]]
        return KeyLocation(self.text.rstrip().count("\n") + 1)

    def locate_dotted_name(self, words: str) -> KeyLocation:
        """The place of a key that is written as `node.a.port`, with or without quotes."""
        if not self._names:
            self._names = {
                name: place
                for key, place in self.all_locations().items()
                for name in (".".join(key), ".".join((*key[:-1], repr(key[-1]))))
            }
        ends = [len(words), *(one.start() for one in re.finditer(r"[. ]", words))]
        found = (self._names.get(words[:end]) for end in sorted(ends, reverse=True))
        return next((one for one in found if one is not None), self.locate(()))

    def is_array_of_tables(self, key: Key) -> bool:
        """True if the section is written as [[key]]."""
        return re.match(r"\s*\[\[", self.text.split("\n")[self.locate(key).line - 1]) is not None

    def add_key_alias(self, old: Key, new: Key) -> None:
        """Let a section also be found under the name that was meant."""
        self._names = {}
        for key, place in list(self.all_locations().items()):
            if key[: len(old)] == old:
                self._found.setdefault((*new, *key[len(old) :]), place)


class _TomlKeyScanner:
    """Walks over valid TOML, one token after the other."""

    def __init__(self, text: str, found: dict[Key, KeyLocation]) -> None:
        self.text, self.found = text, found
        self.tokens = [one for one in TOKEN.finditer(text) if one.lastgroup not in ("blank", "comment")]
        self.starts = [at for at, one in enumerate(text) if one == "\n"]
        self.at = 0

    def _peek_token(self) -> str:
        return self.tokens[self.at][0] if self.at < len(self.tokens) else ""

    def _consume_token_if(self, *signs: str) -> bool:
        """Step over the next token if it is one of these."""
        taken = self._peek_token() in signs
        self.at += taken
        return taken

    def _current_line_number(self) -> int:
        """The line of the next token."""
        start = self.tokens[self.at].start() if self.at < len(self.tokens) else len(self.text)
        return bisect_left(self.starts, start) + 1

    def _scan_key(self, within: Key) -> Key:
        """The key that starts here. Every part of it gets this line, if it has none yet."""
        line, parts = self._current_line_number(), list[str]()
        while self._peek_token() not in ("", "=", "]", "\n"):
            if not self._consume_token_if("."):
                word = self._peek_token()
                parts.append(_unquote_key(word) if word[0] in "\"'" else word)
                self.at += 1
        for length in range(1, len(parts) + 1):
            self.found.setdefault((*within, *parts[:length]), KeyLocation(line))
        return (*within, *parts)

    def scan_document(self) -> None:
        """Find every key of the text."""
        section: Key = ()
        while self._peek_token():
            if self._consume_token_if("\n"):
                continue
            if self._consume_token_if("["):
                self._consume_token_if("[")
                section = self._scan_key(())
                while self._consume_token_if("]"):
                    pass
            else:
                self._scan_key_value_pair(section)

    def _scan_key_value_pair(self, section: Key) -> None:
        line, key = self._current_line_number(), self._scan_key(section)
        self._consume_token_if("=")
        start = self.at
        self._scan_value(key)
        if self.at == start:
            self.at += 1
            return
        written = self.text[self.tokens[start].start() : self.tokens[self.at - 1].end()]
        self.found[key] = KeyLocation(line, written)

    def _scan_value(self, key: Key) -> None:
        if self._consume_token_if("{"):
            while self._peek_token() and not self._consume_token_if("}"):
                if not self._consume_token_if(",", "\n"):
                    self._scan_key_value_pair(key)
        elif self._consume_token_if("["):
            while self._peek_token() and not self._consume_token_if("]"):
                if not self._consume_token_if(",", "\n"):
                    self._scan_value(key)
        else:
            while self._peek_token() not in ("", ",", "]", "}", "\n"):
                self.at += 1


def _unquote_key(word: str) -> str:
    """A key without its quotes and escapes."""
    return str(next(iter(tomllib.loads(f"{word} = 0"))))


def strip_comment(line: str) -> str:
    """A line without its comment and the blanks around it."""
    comment = next((one.start() for one in TOKEN.finditer(line) if one.lastgroup == "comment"), len(line))
    return line[:comment].strip()


def line_of_overlong_key(text: str) -> int:
    """The line of a key with more parts than any key of cluster.toml has; 0 if there is none."""
    if text.count(".") < MOST_PARTS or all(line.count(".") < MOST_PARTS for line in text.split("\n")):
        return 0
    line, parts = 1, 0
    for token in TOKEN.finditer(text):
        if token.lastgroup in ("line", "text", "comment"):
            line += token[0].count("\n")
        if token.lastgroup in ("line", "comment") or token[0] in ("=", ",", "{"):
            parts = 0
        parts += token[0] == "."
        if parts >= MOST_PARTS:
            return line
    return 0
