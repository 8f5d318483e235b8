"""Reads and checks a cluster.toml, together with the shared settings that it names."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

from attrs import frozen

from orchestrator.config.decode_and_normalize import read_config_text
from orchestrator.config.doubtful_values import (
    missing_fencing_warnings,
    sample_password_problems,
    unexpanded_variable_warnings,
    unusable_address_problems,
)
from orchestrator.config.errors import ConfigMistake, ConfigMistakesError
from orchestrator.config.file_server import apply_file_server_defaults
from orchestrator.config.key_locations import KeyLocator
from orchestrator.config.normalize_addresses_and_names import normalize_node_name_case, split_off_user_and_port
from orchestrator.config.section_builder import MOST_MISTAKES, SectionBuilder
from orchestrator.config.sections import Config
from orchestrator.config.shared_settings import read_shared_settings
from orchestrator.config.toml_syntax_errors import read_toml_leniently
from orchestrator.config.validate import MOST_RESOURCES, find_config_problems
from orchestrator.subjects.adoption import validate as adoption_validate
from orchestrator.subjects.exports import validate as exports_validate
from orchestrator.subjects.service import validate as service_validate
from orchestrator.subjects.shares import validate as shares_validate
from orchestrator.subjects.versions import validate as versions_validate

MOST_SECTIONS = {"node": 32, "resource": MOST_RESOURCES, "filesystem": MOST_RESOURCES, "service": MOST_RESOURCES}
"""DRBD connects 32 nodes at most, and each file system or service has a resource of its own."""


@frozen
class ParsedConfig:
    """What a cluster.toml says. With `mistakes`, `config` has only what could be read: show it, and do not act on it.

    `notes`: what was read although the manual has another way to write it."""

    config: Config
    mistakes: tuple[ConfigMistake, ...]
    notes: tuple[ConfigMistake, ...]


def load(path: Path, text: str | None = None) -> Config:
    """Read and check a cluster.toml. `text`: what that file is going to have. Raises ConfigError, which names every
    mistake."""
    found = parse_config_leniently(path, text)
    if found.mistakes:
        raise ConfigMistakesError(path, found.mistakes)
    return found.config


def parse_config_leniently(path: Path, text: str | None = None) -> ParsedConfig:
    """Read a cluster.toml as far as possible. Raises ConfigError only if there is no text to read, or far too much."""
    reading = read_toml_leniently(read_config_text(path) if text is None else text)
    shared = read_shared_settings(path, reading)
    places, whole = shared.places, reading.whole and shared.reading.whole
    structurer = SectionBuilder(places)
    many = [
        shared.move_to_cluster_file(ConfigMistake(places.locate((key,)).line, key, what))
        for key, what in _section_count_problems(shared.merge_below(reading.data))
    ]
    if many:
        raise ConfigMistakesError(path, tuple(many))
    data = shared.merge_below(split_off_user_and_port(reading.data, structurer.record_note))
    config = structurer.build_section(
        Config, data, path=path, given=_explicit_resource_keys(data), ssh_given=_explicit_ssh_keys(data), found={}
    )
    config = apply_file_server_defaults(normalize_node_name_case(config))
    for with_defaults in (
        service_validate.with_defaults,
        versions_validate.with_defaults,
        adoption_validate.with_defaults,
    ):
        config = with_defaults(config)
    mistakes = [*reading.mistakes, *shared.reading.mistakes]
    lines = {one.line for one in mistakes}
    mistakes += [one for one in structurer.mistakes if one.line not in lines and (whole or not one.missing)]
    if whole:
        problems = [*find_config_problems(config), *_emptied_share_problems(data)]
        problems += unusable_address_problems(config)
        mistakes += _mistakes_with_line_numbers(problems, places, {one.line for one in mistakes})
    notes = (
        *structurer.notes,
        *_mistakes_with_line_numbers(
            [
                *unexpanded_variable_warnings(config),
                *sample_password_problems(config),
                *shares_validate.warnings(config),
                *exports_validate.warnings(config),
                *([] if mistakes else missing_fencing_warnings(config)),
            ],
            places,
            set(),
        ),
    )
    moved = shared.move_to_cluster_file
    in_order = sorted(map(moved, mistakes), key=lambda one: one.line)
    return ParsedConfig(config, tuple(in_order), tuple(map(moved, notes)))


def _section_count_problems(data: dict[str, Any]) -> list[tuple[str, str]]:
    """Return a problem for each kind of section that occurs too often. Sections are counted first, because some checks
    compare every pair of them."""
    return [
        (key, f"at most {most} [{key}.NAME] were expected, found {len(data[key])}")
        for key, most in MOST_SECTIONS.items()
        if isinstance(data.get(key), dict | list) and len(data[key]) > most
    ]


def _emptied_share_problems(data: dict[str, Any]) -> Iterator[str]:
    """Yield a problem for each share whose written lists are all empty. A share without lists is open to every user,
    and removing the last name from a list must not have that effect."""
    for name, share in _named_subtables(data, "share").items():
        written = [key for key in ("write", "read") if key in share]
        if written and not any(share.get(key) for key in (*written, "guests")):
            yield f'share.{name}.{written[0]}: this share lets nobody in. Name a user, write "*" for all, or remove the share'


def _mistakes_with_line_numbers(texts: list[str], places: KeyLocator, lines: set[int]) -> Iterator[ConfigMistake]:
    """Turn problem texts into mistakes with line numbers, at most one for each key. `lines`: the lines that have a
    mistake already."""
    seen = set[str]()
    for problem in texts[:MOST_MISTAKES]:
        key, _, what = problem.partition(": ")
        line = places.locate_dotted_name(key).line
        if line not in lines and key not in seen:
            yield ConfigMistake(line, key, what)
        seen.add(key)


def _named_subtables(data: dict[str, Any], name: str) -> dict[str, dict[str, Any]]:
    """The sections [name.NAME] that could be read."""
    found = data.get(name, {})
    return {key: one for key, one in found.items() if isinstance(one, dict)} if isinstance(found, dict) else {}


def _explicit_resource_keys(data: dict[str, Any]) -> dict[str, frozenset[str]]:
    """The keys that are written below each [resource.NAME]."""
    return {
        name: frozenset((*section, *(f"resync.{key}" for key in _named_subtables({"": section}, "").get("resync", {}))))
        for name, section in _named_subtables(data, "resource").items()
    }


def _explicit_ssh_keys(data: dict[str, Any]) -> dict[str, frozenset[str]]:
    """The keys that are written in [ssh], as "", and in each [node.NAME], as NAME."""
    ssh = data.get("ssh", {})
    return {
        **{name: frozenset(section) for name, section in _named_subtables(data, "node").items()},
        "": frozenset(ssh if isinstance(ssh, dict) else ()),
    }
