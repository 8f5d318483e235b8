"""Settings that several clusters share: the file that `shared` in [cluster] names, merged below the cluster's own.

The file has to be in the folder of the cluster's file, so that a relative path means the same in both.
"""

from __future__ import annotations

from collections.abc import Collection
from pathlib import Path
from typing import Any, get_args, get_origin

from attrs import define, evolve, field, frozen, has

from orchestrator.config.decode_and_normalize import read_config_text
from orchestrator.config.errors import ConfigMistake
from orchestrator.config.key_locations import Key, KeyLocation, KeyLocator
from orchestrator.config.section_introspection import section_key_types
from orchestrator.config.sections import Config
from orchestrator.config.toml_syntax_errors import TomlReadResult, read_toml_leniently
from orchestrator.errors import ConfigError

SHARED_KEY = ("cluster", "shared")
UNSHARED_SECTIONS = ("cluster", "node")
"""Sections that say which cluster a file is about."""
SHARED_LINE_OFFSET = 10_000_000
"""Added to the line numbers of the shared file while both files are checked as one. No file has so many lines."""


@define
class _TwoFileKeyLocator(KeyLocator):
    """Finds a key in the cluster's file, or else in the shared one."""

    shared: KeyLocator = field(kw_only=True)

    def all_locations(self) -> dict[Key, KeyLocation]:
        """See KeyLocator."""
        first = not self._read
        found = KeyLocator.all_locations(self)
        for key, place in self.shared.all_locations().items() if first else ():
            found.setdefault(key, evolve(place, line=place.line + SHARED_LINE_OFFSET))
        return found

    def is_array_of_tables(self, key: Key) -> bool:
        """See KeyLocator."""
        if self.locate(key).line > SHARED_LINE_OFFSET:
            return self.shared.is_array_of_tables(key)
        return KeyLocator.is_array_of_tables(self, key)


@frozen
class SharedSettings:
    """What the shared file of a cluster says; nothing if it names none. `places`: of the keys of both files."""

    name: str
    reading: TomlReadResult
    places: KeyLocator

    def merge_below(self, own: dict[str, Any]) -> dict[str, Any]:
        """The keys of both files. The cluster's own value wins, and lists are not joined."""
        return dict(_merge_values(Config, self.reading.data, own))

    def move_to_cluster_file(self, mistake: ConfigMistake) -> ConfigMistake:
        """A mistake of the shared file is reported at the line that names that file."""
        if mistake.line <= SHARED_LINE_OFFSET:
            return mistake
        there = evolve(mistake, line=mistake.line - SHARED_LINE_OFFSET).line_and_column
        line = self.places.locate(SHARED_KEY).line
        return evolve(mistake, line=line, column=0, what=f"in {self.name}, {there}: {mistake.what}")


def read_shared_settings(path: Path, own: TomlReadResult) -> SharedSettings:
    """The shared file of the cluster's file at `path`, which says `own`. Whatever is wrong is among the mistakes."""
    name, places = _shared_name(own.data), KeyLocator(own.text)
    if not name:
        return SharedSettings("", TomlReadResult(""), places)
    try:
        reading = _read_shared_file(path, name)
    except ConfigError as error:
        mistake = ConfigMistake(places.locate(SHARED_KEY).line, ".".join(SHARED_KEY), str(error).partition("\n")[0])
        return SharedSettings(name, TomlReadResult("", {}, [mistake], whole=False), places)
    reading.mistakes = [evolve(one, line=one.line + SHARED_LINE_OFFSET) for one in reading.mistakes]
    return SharedSettings(name, reading, _TwoFileKeyLocator(own.text, shared=KeyLocator(reading.text)))


def _read_shared_file(path: Path, name: str) -> TomlReadResult:
    if "/" in name or "\0" in name:
        raise ConfigError(f"the name of a file in the same folder was expected, found {name!r}. It may be a link")
    reading = read_toml_leniently(read_config_text(path.parent / name))
    for section in UNSHARED_SECTIONS:
        if section in reading.data:
            raise ConfigError(f"{name} has [{section}], which cannot be shared. Write it into each cluster's file")
    return reading


def shared_file_of(path: Path) -> Path | None:
    """The shared file that the file at `path` names now. None if it names none, or cannot be read."""
    name = _shared_name(_readable_keys(path))
    return path.parent / name if name else None


def is_shared_file(path: Path) -> bool:
    """True if the file describes no cluster, and a *.toml beside it names it as `shared`."""
    if any(section in _readable_keys(path) for section in UNSHARED_SECTIONS):
        return False
    return any(shared_file_of(other) == path for other in path.parent.glob("*.toml"))


def files_with_any_text(path: Path, texts: Collection[str]) -> set[Path]:
    """Of a cluster's file and its shared file, those that have one of the texts in a value."""

    def has_any(value: object) -> bool:
        if isinstance(value, dict | list):
            return any(map(has_any, value.values() if isinstance(value, dict) else value))
        return any(text in str(value) for text in texts)

    return {file for file in (path, shared_file_of(path)) if file is not None and has_any(_readable_keys(file))}


def _readable_keys(path: Path) -> dict[str, Any]:
    try:
        return read_toml_leniently(read_config_text(path)).data
    except ConfigError:  # `load` reports it
        return {}


def _shared_name(data: dict[str, Any]) -> str:
    section, key = SHARED_KEY
    name = data[section].get(key) if isinstance(data.get(section), dict) else None
    return name if isinstance(name, str) else ""


def _merge_values(kind: Any, shared: Any, own: Any) -> Any:
    """`kind`: the key's type. Only sections and tables are merged, not a table that stands for one value."""
    if not (isinstance(shared, dict) and isinstance(own, dict) and (has(kind) or get_origin(kind) is dict)):
        return own
    found = dict(own)
    for key, value in shared.items():
        inner = section_key_types(kind).get(key, object) if has(kind) else get_args(kind)[1]
        found[key] = _merge_values(inner, value, own[key]) if key in own else value
    return found
