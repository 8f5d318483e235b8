"""Reads TOML, and explains what it cannot read. It then goes on with what was meant, to find the other mistakes too."""

from __future__ import annotations

import re
import tomllib
from collections.abc import Iterator
from typing import Any

from attrs import define, field, frozen

from orchestrator.config.decode_and_normalize import join_multiline_inline_tables, normalize_quotes_and_spaces
from orchestrator.config.errors import ConfigMistake
from orchestrator.config.key_locations import MOST_PARTS, line_of_overlong_key, strip_comment
from orchestrator.config.section_introspection import BOOLEANS, possible_types_of_key, section_classes_by_heading
from orchestrator.config.without_secrets import line_with_secrets_masked

MAX_CORRECTED_CHARACTERS, MOST_COLUMNS = 1 << 18, 4096
"""Characters of a text, and of one line. In a longer one, only the first mistake is explained."""
FENCE = re.compile(r"^```\w*[ \t]*$", re.MULTILINE)
"""What stands around a text that was copied from a page in Markdown."""
MOST_TRIES, MOST_BYTES_TRIED = 50, 1 << 21
"""How often a text is read again after a mistake, and how much is read in all."""
PLACEHOLDER_SECTION = "orchestrate-unread"
"""The section that takes the keys below a heading that cannot be read."""
MOST_LINES = 50
"""How far up the beginning of a list is looked for."""
ITEM = re.compile(r"([\[,=]\s*)([^\s\"'\[\]{},=][^,\]}=\"']*?)(?=\s*[,\]}])")
"""A value without quotes, in a list or a table."""
QUOTES = "\"'\u201c\u201d\u201e\u2018\u2019"
AFTER_VALUE = ",; \t"
"""What other languages put after a value."""
BACKSLASH = "a \\ between \" begins a special character. For text with a \\, use '"
FOREIGN_COMMENT = re.compile(r"(.*?\S)\s+(?://|;)\s*\S.*")
"""A line with a comment behind it, as other languages write it."""
NAMED = re.compile(r"(\w+)[\s:]+([\"']?)([\w-]+)\2")
"""The heading `resource r0`, as drbd.conf has it, without its brackets."""
PAIR = re.compile(r"\s*(?P<key>[^=:\s\"']+(?:[ \t]+[^=:\s\"']+)*|\"[^\"]*\"|'[^']*')\s*(?P<sign>[=:]?)\s*(?P<value>.*)")


class TomlSyntaxError(Exception):
    """Why TOML cannot be read, in the words of its reader, and where."""

    def __init__(self, line: int, column: int, words: str) -> None:
        super().__init__(words)
        self.line, self.column = line, column


@frozen
class LineCorrection:
    """What is wrong in a line, and the line that was probably meant; "" if that is not clear. `sure`: the corrected
    line is shown to the user."""

    what: str
    line: str = ""
    sure: bool = True


@define
class TomlReadResult:
    """What was read. `text`: with the lines as they were meant. `whole`: False if some lines are missing in `data`."""

    text: str
    data: dict[str, Any] = field(factory=dict)
    mistakes: list[ConfigMistake] = field(factory=list)
    whole: bool = True


def read_toml_leniently(text: str) -> TomlReadResult:
    """Read TOML as far as possible, and collect its syntax mistakes."""
    found = TomlReadResult(text)
    try:
        found.data = _parse_toml_strictly(text)
        return found  # noqa: TRY300 - the usual case, without any of the work below
    except TomlSyntaxError as error:
        if len(text) > MAX_CORRECTED_CHARACTERS or any(len(line) > MOST_COLUMNS for line in text.split("\n")):
            return TomlReadResult(
                "", {}, [ConfigMistake(error.line, "", f"this is not TOML: {error}", error.column)], whole=False
            )
        text = FENCE.sub("", text)
        found.text = join_multiline_inline_tables(
            normalize_quotes_and_spaces(text if text.endswith("\n") else f"{text}\n")
        )
    last = TomlSyntaxError(1, 0, "")
    for _ in range(min(MOST_TRIES, 1 + MOST_BYTES_TRIED // len(found.text))):
        try:
            found.data = {
                key: value
                for key, value in _parse_toml_strictly(found.text).items()
                if not key.startswith(PLACEHOLDER_SECTION)
            }
            return found  # noqa: TRY300
        except TomlSyntaxError as error:
            last = error
            if not _record_and_correct_line(found, text.split("\n"), error):
                break
    found.text, found.whole = "", False
    found.mistakes = found.mistakes or [ConfigMistake(last.line, "", f"this is not TOML: {last}", last.column)]
    return found


def _parse_toml_strictly(text: str) -> dict[str, Any]:
    """Parse TOML without correcting it. Raises TomlSyntaxError, and no other exception."""
    endless = line_of_overlong_key(text)
    if endless:
        raise TomlSyntaxError(endless, 0, f"a name with fewer than {MOST_PARTS} dots was expected")
    try:
        return tomllib.loads(text)
    except RecursionError:
        lines = text.split("\n")
        deepest = max(range(len(lines)), key=lambda at: len(re.findall(r"[\[{]", lines[at])))
        raise TomlSyntaxError(deepest + 1, 0, "too many brackets within brackets") from None
    except ValueError as error:
        if str(error).startswith('Expected "\'"'):  # the text that never ends begins at the last '
            start = text.rfind("'")
            line = text.count("\n", 0, start) + 1
            raise TomlSyntaxError(line, start - text.rfind("\n", 0, start), str(error)) from None
        place = re.search(r" \(at line (\d+), column (\d+)\)$", str(error))
        if place:
            words = str(error)[: place.start()]
            past = 2 if words.startswith("Unescaped") else 0  # it tells the place after the \\ and its letter
            raise TomlSyntaxError(int(place[1]), max(1, int(place[2]) - past), words) from None
        number = re.search(r"[0-9_]{4000}", text)
        before = text[: number.start()] if number else text
        raise TomlSyntaxError(
            before.count("\n") + 1, 0, "a number with too many digits" if number else str(error)
        ) from None


def _record_and_correct_line(found: TomlReadResult, written: list[str], error: TomlSyntaxError) -> bool:
    """Note a mistake, and replace its line by what was meant. False if there is nothing left to replace."""
    lines = found.text.split("\n")
    number = _line_where_error_starts(lines, error)
    line = lines[number - 1]
    if not line.strip():
        return False
    known = any(one.line == number for one in found.mistakes)
    meant = LineCorrection("") if known else _diagnose_bad_line(lines, number, str(error))
    if not known:
        seen, write = (
            line_with_secrets_masked(one, lines[: number - 1])
            for one in (written[number - 1], meant.line if meant.sure else "")
        )
        column = error.column if number == error.line else 0
        found.mistakes.append(ConfigMistake(number, "", meant.what, column, seen, write))
    if not meant.line:
        found.whole = False
    blank = f"[{PLACEHOLDER_SECTION}-{number}]" if line.lstrip().startswith("[") else ""
    lines[number - 1] = meant.line or blank
    found.text = "\n".join(lines)
    return lines[number - 1] != line


def _line_where_error_starts(lines: list[str], error: TomlSyntaxError) -> int:
    """The line where the mistake is: that of the bracket, if one was never closed."""
    last = min(error.line, len(lines))
    for number in range(last, max(0, last - MOST_LINES), -1):
        line = strip_comment(lines[number - 1])
        if re.search(r"=\s*\[[^\]]*$", line):
            return number
        if number < last and re.search(r"=|^\s*\[", line):
            break
    return last if lines[last - 1].strip() or last == 1 else last - 1


def _diagnose_bad_line(lines: list[str], number: int, words: str) -> LineCorrection:
    """What is wrong in a line. `words`: what the reader of TOML says."""
    bare = strip_comment(lines[number - 1])
    if re.search("twice|overwrite|Duplicate|mutate|redefine", words):
        return _explain_duplicate_key(lines, number)
    if re.match(r"//|;|--", bare):
        return LineCorrection("a comment begins with #", f"# {bare.lstrip('/;- ')}")
    foreign = FOREIGN_COMMENT.fullmatch(bare)
    if foreign and _is_valid_toml(foreign[1]):
        return LineCorrection("a comment begins with #", foreign[1])
    if bare.startswith("["):
        return _correct_section_heading(bare)
    pair = PAIR.fullmatch(bare)
    otherwise = LineCorrection(f"this is not TOML: {words}")
    if pair is None:
        return otherwise
    key, value = pair["key"], pair["value"]
    if not pair["sign"]:
        key, _, value = bare.partition(" ")
        known = value and possible_types_of_key(key)
        return (
            _first_valid_correction(key, value.strip(), otherwise)
            if known
            else LineCorrection("a key, = and a value were expected, or # before a comment")
        )
    if not value.strip(AFTER_VALUE):
        return LineCorrection("a value was expected after =", f'{key} = ""', sure=False)
    if pair["sign"] == ":":
        return LineCorrection("= was expected in place of :", _first_valid_correction(key, value, otherwise).line)
    if not re.fullmatch(r"[A-Za-z0-9_.-]+|[\"'].*", key):
        return LineCorrection(
            "a key with blanks or special letters needs quotes",
            _first_valid_correction(f'"{key}"', value, otherwise).line,
        )
    return _first_valid_correction(key, value, otherwise)


def _first_valid_correction(key: str, value: str, otherwise: LineCorrection) -> LineCorrection:
    """Return the first correction of a value that is valid TOML. If there is none, a key that takes a number gets a
    placeholder, and any other key gets `otherwise`."""
    types = possible_types_of_key(key)
    for what, meant in _candidate_value_corrections(value, types):
        line = f"{key} = {meant}"
        try:
            _parse_toml_strictly(line)
        except TomlSyntaxError:
            continue
        return LineCorrection(what, line)
    if types and types <= {int, float}:
        return LineCorrection("a number was expected, without a unit", f"{key} = 0", sure=False)
    return otherwise


def _candidate_value_corrections(value: str, types: frozenset[Any]) -> Iterator[tuple[str, str]]:
    """What may have been meant by a value, the most likely first. `types`: those that the key can have."""
    if not (ended := value.rstrip(AFTER_VALUE)):
        return
    yield "= was expected between key and value", value
    yield "nothing was expected after the value", ended
    if types and types <= {int, float}:
        return
    if ended.lower() in BOOLEANS and (not types or bool in types):
        yield "true or false was expected", str(BOOLEANS[ended.lower()]).lower()
    if ended[:1] in ("[", "{"):
        for closed in (ended, f"{ended}]", f"{ended}}}"):
            yield "a closing bracket was expected", closed
            yield "text needs quotes", ITEM.sub(_quote_item_if_text, closed)
        yield BACKSLASH, re.sub(r'"([^"]*)"', _in_single_quotes_if_backslash, ended)
        return
    words = re.fullmatch(r"[^\s,\"'\[\]{}]+(\s*,\s*[^\s,\"'\[\]{}]+)+", ended)
    if words and types & {tuple[str, ...], list[str]}:
        yield "a list of texts was expected", "[" + ", ".join(f'"{one}"' for one in re.split(r"\s*,\s*", ended)) + "]"
    if re.fullmatch(r'"[^"]*"(\s*,\s*"[^"]*")+', ended):
        yield "several values need [ ]", f"[{ended}]"
    if "\\" in value and "'" not in value:
        yield BACKSLASH, f"'{ended.strip(chr(34))}'"
    if ended[0] in QUOTES or ended[-1] in QUOTES:
        yield 'a quote is missing, or is no plain "', f'"{ended.strip(QUOTES)}"'
    yield "text needs quotes", f'"{ended}"'


def _in_single_quotes_if_backslash(found: re.Match[str]) -> str:
    """Put a text that has a backslash into single quotes. A doubled backslash becomes a single one."""
    return "'{}'".format(found[1].replace("\\\\", "\\")) if "\\" in found[1] else found[0]


def _quote_item_if_text(found: re.Match[str]) -> str:
    """Quote one value of a list or a table, unless it is a boolean or a whole number."""
    plain = re.fullmatch(r"true|false|[+-]?[1-9][0-9]*|0", found[2])
    return found[0] if plain else f'{found[1]}"{found[2]}"'


def _correct_section_heading(bare: str) -> LineCorrection:
    """Explain and correct a bad section heading, such as `[share.Team Data]`, `[node.x` or `[node.x]]`."""
    name = bare.strip("[] \t")
    kind, dot, rest = name.partition(".")
    if not name or "=" in name:
        return LineCorrection("a section such as [node.NAME] was expected")
    if dot and not rest:
        return LineCorrection("a name was expected behind the dot")
    named = NAMED.fullmatch(name)
    if named and f"[{named[1]}.NAME]" in section_classes_by_heading():
        return LineCorrection("a dot was expected before the name", f"[{named[1]}.{named[3]}]")
    if '"' in name or "'" in name or re.fullmatch(r"[A-Za-z0-9_.-]*[A-Za-z0-9_-]", name):
        return _drop_invalid_correction(LineCorrection("a section stands in [ ], alone on its line", f"[{name}]"))
    return _drop_invalid_correction(
        LineCorrection(
            "a name with blanks or special letters needs quotes", f'[{kind}{dot}"{rest}"]' if dot else f'["{name}"]'
        )
    )


def _drop_invalid_correction(meant: LineCorrection) -> LineCorrection:
    """Return the correction, without its line if that line is not valid TOML either."""
    return meant if _is_valid_toml(meant.line) else LineCorrection(meant.what)


def _is_valid_toml(line: str) -> bool:
    try:
        _parse_toml_strictly(line)
    except TomlSyntaxError:
        return False
    return True


def _explain_duplicate_key(lines: list[str], number: int) -> LineCorrection:
    """Name the line that has the key or the section already."""
    line = lines[number - 1].strip()
    heading = line.startswith("[")
    name = strip_comment(line) if heading else line.partition("=")[0].strip()
    for earlier in range(number - 1, 0, -1):
        other = lines[earlier - 1].strip()
        if (strip_comment(other) if heading else other.partition("=")[0].strip()) == name:
            return LineCorrection(f"{name} is in line {earlier} already. Remove one of them, or correct its name")
        if not heading and other.startswith("["):
            break
    return LineCorrection(
        f"{name} is written twice, once as a key and once as a section" if heading else f"{name} is written twice"
    )
