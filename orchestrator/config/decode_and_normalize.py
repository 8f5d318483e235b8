"""Reads the text of a cluster.toml, as editors save it."""

from __future__ import annotations

import os
import re
from pathlib import Path

from orchestrator.config.key_locations import TOKEN
from orchestrator.errors import ConfigError

MOST_BYTES = 1 << 20
DOUBLE, SINGLE = "\u201c\u201d\u201e\u201f\u2033", "\u2018\u2019\u201a\u201b\u2032"
"""Quotes that a word processor or a web page writes in place of " and '."""
QUOTED = re.compile(f"[{DOUBLE}]([^\"\\\\\n{DOUBLE}]*)[{DOUBLE}]|[{SINGLE}]([^'\n{SINGLE}]*)[{SINGLE}]")
MOST_TOKENS = 10000
"""Words and signs in one table."""
BLANKS = re.compile("[\u00a0\u2000-\u200b\u202f\u205f\u2060\u3000\ufeff]")
"""Blanks that are no blanks to TOML, and look like one."""


def read_config_text(path: Path) -> str:
    """The text with \\n at the end of its lines. Raises ConfigError."""
    try:
        with path.open("rb") as file:
            data = file.read(MOST_BYTES + 1)
    except OSError as error:
        inside = path / "cluster.toml"
        other = inside if os.path.isfile(inside) else "FILE"  # noqa: PTH113 - Path.is_file raises PermissionError
        needs_file = ". This command takes the file of one cluster" if isinstance(error, IsADirectoryError) else ""
        raise ConfigError(
            f"{path} cannot be read: {error.strerror}{needs_file}\n"
            f"  To use another file: orchestrate -c {other} ...\n"
            "  To write one: `orchestrate explain configuration`"
        ) from error
    if len(data) > MOST_BYTES:
        raise ConfigError(
            f"{path} is larger than {MOST_BYTES >> 20} MiB, so it is no cluster.toml\n"
            "  To use another file: orchestrate -c FILE ..."
        )
    return decode_utf8(data, str(path), "UTF-8").replace("\r\n", "\n").replace("\r", "\n")


def decode_utf8(data: bytes, source: str, format_name: str) -> str:
    """`format_name`: what the program that has saved the file calls UTF-8. Raises ConfigError."""
    try:
        return data.decode("utf-8-sig")
    except UnicodeDecodeError as error:
        line = error.object.count(b"\n", 0, error.start) + 1
        raise ConfigError(
            f"{source} is not saved as UTF-8, as its line {line} shows\n  Save it as {format_name}"
        ) from error


def join_multiline_inline_tables(text: str) -> str:
    """The text with each { table } on one line, as TOML 1.0 wants it. The lines below stay where they are."""
    parts, tokens = list[str](), list(TOKEN.finditer(text))
    at = 0
    while at < len(tokens):
        end = _find_inline_table_end(tokens, at) if tokens[at][0] == "{" else at
        inside = [one for one in tokens[at : end + 1] if one.lastgroup != "comment"]
        lines = sum(one.lastgroup == "line" for one in inside)
        if lines and end > at:
            table = "".join(" " if one.lastgroup == "line" else one[0] for one in inside)
            rest = next(
                (number for number in range(end + 1, len(tokens)) if tokens[number].lastgroup == "line"), len(tokens)
            )
            after = "".join(one[0] for one in tokens[end + 1 : rest])
            parts += [re.sub(r",\s*}$", "}", table), after, "\n" * lines]
            at = rest
        else:
            parts.append(tokens[at][0])
            at += 1
    return "".join(parts)


def _find_inline_table_end(tokens: list[re.Match[str]], start: int) -> int:
    """Where the table that begins here ends. `start` if it never does, or if a section begins before."""
    depth = 0
    for at in range(start, min(len(tokens), start + MOST_TOKENS)):
        sign = tokens[at][0]
        depth += (sign == "{") - (sign == "}")
        if depth == 0:
            return at
        if sign == "[" and tokens[at - 1].lastgroup == "line":
            break
    return start


def normalize_quotes_and_spaces(text: str) -> str:
    """The text with plain blanks and straight quotes outside of its strings and comments. No character moves."""
    parts, at = [], 0
    while at < len(text):
        quoted = QUOTED.match(text, at)
        if quoted:
            mark = "'" if quoted[1] is None else '"'
            parts.append(f"{mark}{quoted[0][1:-1]}{mark}")
            at = quoted.end()
            continue
        token = TOKEN.match(text, at)
        assert token is not None  # noqa: S101 - it matches any character
        kept = token.lastgroup in ("text", "comment")
        parts.append(token[0] if kept else BLANKS.sub(" ", token[0]))
        at = token.end()
    return "".join(parts)
