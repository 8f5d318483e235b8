"""Builds the sections of cluster.toml from parsed TOML. It reads values as people type them, and notes every
mistake."""

from __future__ import annotations

import re
import shlex
import types
import typing
from datetime import date, time
from pathlib import Path
from typing import Any

from attrs import NOTHING, AttrsInstance, define, field, fields, has

from orchestrator.config.errors import ConfigMistake
from orchestrator.config.key_locations import Key, KeyLocator
from orchestrator.config.secret_sources import (
    SECRET_FILE_SOURCES,
    SecretSource,
    SecretSourceError,
    UnreadSecretMistake,
    holds_secret,
    names_secret_file,
    unread_placeholder,
)
from orchestrator.config.section_introspection import (
    BOOLEANS,
    named_section_class,
    section_classes_by_heading,
    section_key_types,
    time_unit_of_key,
)
from orchestrator.config.sections import IDENTIFYING_KEYS, Config, VolumeSection
from orchestrator.config.supervise import AlertsSection
from orchestrator.text.did_you_mean import closest_name, name_similarity
from orchestrator.text.durations import parse_duration

MOST_MISTAKES = 200
"""More are not looked for: the file is no cluster.toml."""
WORDS = {
    bool: "true or false",
    int: "a whole number",
    float: "a number",
    str: "text in quotes",
    tuple: 'a list of texts, like ["one"],',
}
WORDS_FOR_WHO_HAS_ACCESS = ("clients", "client", "hosts", "allow", "users", "access")
TABLES = ("disks", "options", "fence", "volume")
"""Keys that are tables within a section, and no part of its name."""


class InvalidValueError(Exception):
    """A value cannot be read. The text says what was expected."""


@define
class SectionBuilder:
    """Reads one file. `mistakes`: what is wrong. `notes`: what was read although it is written in another way."""

    places: KeyLocator
    mistakes: list[ConfigMistake] = field(factory=list)
    notes: list[ConfigMistake] = field(factory=list)
    _folder: Path = field(init=False, factory=Path)

    def record_mistake(self, at: Key, what: str, *, missing: bool = False) -> None:
        """Note a mistake, at the line of its key."""
        if len(self.mistakes) < MOST_MISTAKES:
            self.mistakes.append(ConfigMistake(self.places.locate(at).line, ".".join(at), what, missing=missing))

    def build_section(self, kind: type[AttrsInstance], table: dict[str, Any], at: Key = (), **more: Any) -> Any:
        """Build one section from its table. A key that cannot be read gets its default, or is empty. `more`: values
        from elsewhere."""
        known = section_key_types(kind)
        values = dict(more)
        if "path" in more:
            self._folder = more["path"].parent
        for key, value in self._correct_misspelt_keys(kind, table, at).items():
            try:
                filled = _duration_as_number(kind, key, self._fill_in_secrets(kind, value, (*at, key)))
                values[key] = self._convert_value(known[key], filled, (*at, key))
            except (InvalidValueError, SecretSourceError) as refused:
                self.record_mistake((*at, key), str(refused))
        for one in fields(kind):
            if one.default is NOTHING and one.name not in values:
                if one.name not in table and not has(known[one.name]):
                    section = (
                        f"at least one section [{one.name}.NAME] was expected"
                        if kind is Config
                        else "missing, and it has no default"
                    )
                    self.record_mistake((*at, one.name), section, missing=True)
                values[one.name] = self._empty_value_of_type(known[one.name], (*at, one.name))
        return kind(**values)

    def _empty_value_of_type(self, kind: Any, at: Key) -> Any:
        return self.build_section(kind, {}, at) if has(kind) else (typing.get_origin(kind) or kind)()

    # -- names -------------------------------------------------------------------------------------------------

    def _correct_misspelt_keys(self, kind: type[AttrsInstance], table: dict[str, Any], at: Key) -> dict[str, Any]:
        """Return the table with its known keys, and note the unknown ones. A misspelt key counts as the key that was
        meant."""
        known = section_key_types(kind)
        found = {key: value for key, value in table.items() if key in known}
        for key, value in table.items():
            if key in known or len(self.mistakes) >= MOST_MISTAKES:
                continue
            meant = key.removesuffix("_file") if key.removesuffix("_file") in known else closest_name(key, known)
            owners = [
                heading
                for heading, section in section_classes_by_heading().items()
                if key in section_key_types(section)
            ]
            if meant and key == f"{meant}_file":  # whoever took the hint would make the path the secret
                self.record_mistake(
                    (*at, key),
                    f'unknown key. To read {meant} from a file, write {meant} = {{file = "..."}}'
                    if holds_secret(kind, meant) or names_secret_file(kind, meant)
                    else f'unknown key. {meant} cannot be read from a file: write the value itself, as {meant} = "..."',
                )
            elif meant and (not owners or name_similarity(key, meant) > 0.85):
                self.record_mistake(
                    (*at, key),
                    f"unknown {_word_for_section_or_key(kind)}. Did you mean "
                    f"{_format_key_or_heading(kind, meant, value, at)}?",
                )
                found[meant] = _merge_tables(value, found[meant]) if meant in found else value
                self.places.add_key_alias((*at, key), (*at, meant))
            elif {"read", "write"} <= set(known) and key in WORDS_FOR_WHO_HAS_ACCESS:
                self.record_mistake(
                    (*at, key), 'unknown key. Say who has access with read = ["..."] and write = ["..."]'
                )
            elif owners:
                self.record_mistake(
                    (*at, key), f"unknown {_word_for_section_or_key(kind)}. It belongs to {' or '.join(owners)}"
                )
            elif typing.get_origin(known.get("options")) is dict:
                self.record_mistake((*at, key), f"unknown key. {_advice_for_option(kind, key)}")
            else:
                self.record_mistake(
                    (*at, key), f"unknown {_word_for_section_or_key(kind)}; known here: {', '.join(known)}"
                )
        return found

    def _build_named_sections(self, kind: type[AttrsInstance], value: Any, at: Key) -> dict[str, Any]:
        """Build all sections of a kind that can occur several times, such as [node.NAME]."""
        heading = ".".join(at)
        several = isinstance(value, list) and all(isinstance(one, dict) for one in value)
        if not isinstance(value, dict) and not several:
            raise InvalidValueError(f"[{heading}.NAME] was expected, found a value")
        if several or any(not isinstance(one, dict) for one in value.values()):
            value = self._guess_missing_section_names(kind, value if several else [value], at)
        if kind is VolumeSection:
            for name in [name for name in value if not re.fullmatch(r"[0-9]{1,9}", name, re.ASCII)]:
                self.record_mistake((*at, name), f"a number was expected as its name, such as [{heading}.1]")
                value = {key: one for key, one in value.items() if key != name}
        else:
            value = self._rejoin_dotted_names(kind, value, at)
        return {name: self.build_section(kind, one, (*at, name)) for name, one in value.items()}

    def _guess_missing_section_names(
        self, kind: type[AttrsInstance], tables: list[dict[str, Any]], at: Key
    ) -> dict[str, Any]:
        """Guess names for sections that are written as [[node]] or [node] in place of [node.NAME], so that the rest can
        be checked."""
        heading = ".".join(at)
        written = f"[[{heading}]]" if len(tables) > 1 or self.places.is_array_of_tables(at) else f"[{heading}]"
        found: dict[str, Any] = {}
        for number, table in enumerate(tables, 1):
            own = {
                key: one for key, one in table.items() if key in section_key_types(kind) or not isinstance(one, dict)
            }
            found |= {key: one for key, one in table.items() if key not in own}
            unnamed = [
                key for key, one in found.items() if IDENTIFYING_KEYS.get(heading) not in one
            ]  # has only a [node.NAME.fence]
            guessed = str(number) if kind is VolumeSection else f"NAME{number if len(tables) > 1 else ''}"
            name = str(own.pop("name", unnamed[0] if unnamed else guessed))
            found[name] = {**found.get(name, {}), **own}
            self.record_mistake(
                at,
                f"[{heading}.{name}] was expected, found {written}"
                + (". NAME is what `uname -n` prints there" if name.startswith("NAME") and heading == "node" else ""),
            )
            self.places.add_key_alias(at, (*at, name))
        return found

    def _rejoin_dotted_names(self, kind: type[AttrsInstance], tables: dict[str, Any], at: Key) -> dict[str, Any]:
        """Rejoin section names that have dots but no quotes. TOML reads [node.fs1.example.com] as nested tables."""
        found = {}
        for name, table in tables.items():
            rest = (
                _path_to_table_with_key(table, IDENTIFYING_KEYS[at[0]]) if IDENTIFYING_KEYS[at[0]] not in table else ()
            )
            rest = rest or (_path_to_served_folder(kind, table) if at[0] in ("share", "export") else ())
            for part in rest:
                table = table[part]  # noqa: PLW2901 - one step further in
            whole = ".".join((name, *rest))
            if rest:
                self.record_mistake((*at, name, *rest), f'write a name with dots in quotes: [{at[0]}."{whole}"]')
                self.places.add_key_alias((*at, name, *rest), (*at, whole))
            found[whole] = table
        return found

    # -- secrets -----------------------------------------------------------------------------------------------

    def _fill_in_secrets(self, section: type[AttrsInstance], value: Any, at: Key) -> Any:
        """Return the value of a key, with each table that names a secret replaced by that secret. Raises
        SecretSourceError."""
        if names_secret_file(section, at[-1]) and isinstance(value, dict):
            return str(SecretSource.from_table(value, self._folder, SECRET_FILE_SOURCES).path)
        if not holds_secret(section, at[-1]):
            return value
        origin = typing.get_origin(section_key_types(section)[at[-1]])
        if origin is dict and isinstance(value, dict):
            return {key: self._read_secret(section, one, (*at, key)) for key, one in value.items()}
        if origin is tuple and isinstance(value, dict | list):
            found: list[Any] = []
            for one in value if isinstance(value, list) else [value]:
                text = self._read_secret(section, one, at)
                found += _lines_without_comments(text) if isinstance(one, dict) else [text]
            return found
        return self._read_secret(section, value, at)

    def _read_secret(self, section: type[AttrsInstance], value: Any, at: Key) -> Any:
        """The secret that a table names. Any other value stays as it is."""
        if not isinstance(value, dict):
            return value
        try:
            source = SecretSource.from_table(value, self._folder)
        except SecretSourceError as error:
            self.record_mistake(at, str(error))
            return unread_placeholder("cluster.toml has a mistake")
        try:
            secret = source.read()
        except SecretSourceError as error:
            if section is AlertsSection:  # a cluster has to be looked after even if its alerts cannot be sent
                self.record_note(at, f"{error}, so nothing can be sent there from here")
            elif len(self.mistakes) < MOST_MISTAKES:
                self.mistakes.append(UnreadSecretMistake(self.places.locate(at).line, ".".join(at), str(error)))
            return unread_placeholder(str(error))
        if source.is_world_readable:
            self.record_note(
                at, f"everybody on this machine may read its file: chmod o= {shlex.quote(str(source.path))}"
            )
        return secret

    # -- values ------------------------------------------------------------------------------------------------

    def _convert_value(self, kind: Any, value: Any, at: Key) -> Any:
        """Convert a TOML value to the type `kind`. Raises InvalidValueError."""
        inner = named_section_class(kind)
        if inner is not None:
            return self._build_named_sections(inner, value, at)
        if has(kind):
            if not isinstance(value, dict):
                raise InvalidValueError(f"a section [{'.'.join(at)}] was expected")
            return self.build_section(kind, value, at)
        origin = typing.get_origin(kind)
        if origin is types.UnionType:  # one text, or several
            return value if isinstance(value, str) else tuple(self._convert_string_list(value, at))
        if origin is dict:
            return self._convert_table(typing.get_args(kind)[1], value, at)
        if origin is list and typing.get_args(kind) == (int,):
            return [self._convert_scalar(int, one, at) for one in (value if isinstance(value, list) else [value])]
        if origin in (tuple, list):
            return origin(self._convert_string_list(value, at))
        return self._convert_scalar(kind, value, at)

    def _convert_table(self, kind: Any, value: Any, at: Key) -> dict[str, Any]:
        if not isinstance(value, dict):
            raise InvalidValueError(f'a table was expected, like {at[-1]} = {{name = "value"}}')
        found = {}
        for key, one in value.items():
            try:
                found[key] = self._convert_value(kind, one, (*at, key))
            except InvalidValueError as refused:
                self.record_mistake((*at, key), str(refused))
        return found

    def _convert_string_list(self, value: Any, at: Key) -> list[str]:
        if isinstance(value, str) and value and not re.search(r"[\s,;]", value):
            self.record_note(at, f'read as ["{value}"]')
            return [value]
        if not isinstance(value, list) or not all(isinstance(one, str) for one in value):
            words = (
                re.split(r"[\s,;]+", value.strip())
                if isinstance(value, str) and value and not _may_hold_secret(at)
                else ["one"]
            )
            listed = ", ".join(f'"{one}"' for one in words)
            raise InvalidValueError(f"a list of texts was expected, like [{listed}]{_describe_found_value(value, at)}")
        return value

    def _convert_scalar(self, kind: type, value: Any, at: Key) -> Any:
        if type(value) is kind:
            return value
        if kind is float and type(value) is int:
            return float(value)
        read = self._coerce_mistyped_scalar(kind, value, at)
        if read is None:
            if kind is str and isinstance(value, dict) and value:
                name = f"{at[-1]}.{next(iter(value))}"
                raise InvalidValueError(f'text was expected, found a table. Write a name with dots in quotes: "{name}"')
            raise InvalidValueError(f"{WORDS[kind]} was expected{_describe_found_value(value, at)}")
        self.record_note(at, f"read as {'text' if kind is str else str(read).lower()}")
        return read

    def _coerce_mistyped_scalar(self, kind: type, value: Any, at: Key) -> Any:
        """Convert a number in quotes, "yes" for true, or a number that stands for text. Returns None for any other
        value."""
        if kind is str and type(value) is int and self.places.locate(at).written == str(value):
            return str(value)
        if not isinstance(value, str):
            return None
        text = value.strip().lower()
        if kind is bool:
            return BOOLEANS.get(text)
        if kind is int and re.fullmatch(r"-?[0-9]{1,18}", text, re.ASCII):
            return int(text)
        return float(text) if kind is float and re.fullmatch(r"-?[0-9]{1,18}(\.[0-9]{1,18})?", text, re.ASCII) else None

    def record_note(self, at: Key, what: str) -> None:
        """Note what was read although it is written in another way."""
        if len(self.notes) < MOST_MISTAKES:
            self.notes.append(ConfigMistake(self.places.locate(at).line, ".".join(at), what))


def _path_to_table_with_key(table: dict[str, Any], key: str) -> Key:
    """The way down to the table that has the key; () if none has."""
    for name, inner in table.items():
        if isinstance(inner, dict) and name not in TABLES:
            below = () if key in inner else _path_to_table_with_key(inner, key)
            if below or key in inner:
                return (name, *below)
    return ()


def _path_to_served_folder(kind: type[AttrsInstance], table: dict[str, Any]) -> Key:
    """Return the way down to the table of a share or an export, which has no required key to look for."""
    known, path = section_key_types(kind), list[str]()
    while len(table) == 1:
        ((name, inner),) = table.items()
        if not isinstance(inner, dict) or name in known or closest_name(name, ["options"]):
            break
        path.append(name)
        table = inner
    return tuple(path)


def _advice_for_option(kind: type[AttrsInstance], key: str) -> str:
    """Return advice for an unknown key that may belong in `options`. A section may know better, by its method
    `advice_for_option`."""
    option, better_key = kind.advice_for_option(key) if hasattr(kind, "advice_for_option") else (key, "")
    if better_key:
        return f"Say this with {better_key}"
    written = option if re.fullmatch(r"[A-Za-z0-9_-]+", option) else f'"{option}"'
    return f'Did you mean options = {{{written} = "..."}}?'


def _lines_without_comments(text: str) -> list[str]:
    return [line.strip() for line in text.split("\n") if line.strip() and not line.lstrip().startswith("#")]


def _merge_tables(one: Any, other: Any) -> Any:
    """Merge two tables recursively. If both have a value for a key, the second table wins."""
    if not isinstance(one, dict) or not isinstance(other, dict):
        return other
    return {**one, **{key: _merge_tables(one[key], value) if key in one else value for key, value in other.items()}}


def _word_for_section_or_key(kind: type[AttrsInstance]) -> str:
    return "section" if kind is Config else "key"


def _format_key_or_heading(kind: type[AttrsInstance], name: str, value: Any, at: Key) -> str:
    """A key or a section as it is written. `value`: what the file has there."""
    known = section_key_types(kind)[name]
    if named_section_class(known) is not None:
        names = [key for key, one in value.items() if isinstance(one, dict)] if isinstance(value, dict) else []
        return f"[{name}.{names[0] if names else 'NAME'}]"
    return f"[{'.'.join((*at, name))}]" if has(known) else f"`{name}`"


def _may_hold_secret(at: Key) -> bool:
    """Whether the value of this key may be a secret."""
    return re.search("secret|pass|options|webhook|apprise|heartbeat$", ".".join(at)) is not None


def _describe_found_value(value: Any, at: Key) -> str:
    kind = {bool: "a boolean", int: "a number", float: "a number", str: "text", list: "a list", dict: "a table"}.get(
        type(value), "a time" if isinstance(value, time) else "a date"
    )
    shown = value.isoformat() if isinstance(value, date | time) else repr(value)
    return f", found {kind}" if _may_hold_secret(at) or isinstance(value, list | dict) else f", found {kind}: {shown}"


def _duration_as_number(section: type[AttrsInstance], key: str, value: Any) -> Any:
    """Convert a text such as "4h" to a number in the unit of its key. Any other value stays as it is. Raises
    InvalidValueError."""
    kind = section_key_types(section)[key]
    if kind not in (int, float) or not isinstance(value, str) or not re.match(r"[0-9.]+ ?[A-DF-Za-df-z]", value):
        return value
    unit, seconds = time_unit_of_key(section, key), parse_duration(value)
    if unit is None:
        return value
    if seconds is None:
        raise InvalidValueError(f'a number ({unit.name}) was expected, or a time like "30s", "10m", "4h" or "7d"')
    number = seconds / unit.seconds
    if kind is int and number.denominator != 1:
        raise InvalidValueError(f"a whole number ({unit.name}) was expected, found {value}")
    return kind(number)
