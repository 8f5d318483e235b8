"""Reads and checks a cluster.toml."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

from attrs import frozen

from orchestrator.config.doubts import not_brought_up, refusals, unfilled
from orchestrator.config.habits import split_addresses, with_names_of_nodes
from orchestrator.config.mistakes import Mistake, MistakesError
from orchestrator.config.problems import MOST_RESOURCES, problems
from orchestrator.config.sections import Config
from orchestrator.config.service import with_services
from orchestrator.config.structure import MOST_MISTAKES, Structurer
from orchestrator.config.syntax import read_toml
from orchestrator.config.text import read_text
from orchestrator.config.tokens import Places

MOST_SECTIONS = {"node": 32, "resource": MOST_RESOURCES, "filesystem": MOST_RESOURCES, "service": MOST_RESOURCES}
"""DRBD connects 32 nodes at most, and each file system or service has a resource of its own."""


@frozen
class Understood:
    """What a cluster.toml says. With `mistakes`, `config` has only what could be read: show it, and do not act on it.

    `notes`: what was read although the manual has another way to write it. `refused`: those of the mistakes that earlier
    releases accepted, and that keep no command from running."""

    config: Config
    mistakes: tuple[Mistake, ...]
    notes: tuple[Mistake, ...]
    refused: tuple[Mistake, ...] = ()


def load(path: Path) -> Config:
    """Read and check a cluster.toml. Raises ConfigError, which names every mistake."""
    found = understand(path)
    mistakes = tuple(one for one in found.mistakes if one not in found.refused)
    if mistakes:
        raise MistakesError(path, mistakes)
    return found.config


def understand(path: Path) -> Understood:
    """Read a cluster.toml as far as possible. Raises ConfigError only if there is no text to read, or far too much."""
    text, guessed = read_text(path)
    reading = read_toml(text)
    places = Places(reading.text)
    structurer = Structurer(places)
    if guessed:
        what = f"the file is no UTF-8, and was read as {guessed}. If letters are wrong, save it as UTF-8"
        structurer.notes.append(Mistake(1, "", what))
    many = _too_many(reading.data)
    if many:
        raise MistakesError(path, tuple(Mistake(places.of((key,)).line, key, what) for key, what in many))
    data = split_addresses(reading.data, structurer.note)
    config = structurer.section(Config, data, path=path, given=_given(data), ssh_given=_ssh_given(data), found={})
    config = with_services(with_names_of_nodes(config))
    mistakes = [*reading.mistakes]
    lines = {one.line for one in mistakes}
    mistakes += [one for one in structurer.mistakes if one.line not in lines and (reading.whole or not one.missing)]
    refused: tuple[Mistake, ...] = ()
    if reading.whole:
        mistakes += _at_their_lines(problems(config), places, {one.line for one in mistakes})
        refused = tuple(_at_their_lines(refusals(config), places, {one.line for one in mistakes}))
    notes = (*structurer.notes, *_at_their_lines([*unfilled(config), *([] if mistakes else not_brought_up(config))], places, set()))
    return Understood(config, tuple(sorted((*mistakes, *refused), key=lambda one: one.line)), notes, refused)


def _too_many(data: dict[str, Any]) -> list[tuple[str, str]]:
    """Kinds of sections of which there are too many. They are counted first, because some checks compare each with each."""
    return [(key, f"at most {most} [{key}.NAME] were expected, found {len(data[key])}")
            for key, most in MOST_SECTIONS.items() if isinstance(data.get(key), dict | list) and len(data[key]) > most]


def _at_their_lines(texts: list[str], places: Places, lines: set[int]) -> Iterator[Mistake]:
    """What is wrong with values that could be read, one for each key. `lines`: those that have a mistake already."""
    seen = set[str]()
    for problem in texts[:MOST_MISTAKES]:
        key, _, what = problem.partition(": ")
        line = places.named(key).line
        if line not in lines and key not in seen:
            yield Mistake(line, key, what)
        seen.add(key)


def _tables(data: dict[str, Any], name: str) -> dict[str, dict[str, Any]]:
    """The sections [name.NAME] that could be read."""
    found = data.get(name, {})
    return {key: one for key, one in found.items() if isinstance(one, dict)} if isinstance(found, dict) else {}


def _given(data: dict[str, Any]) -> dict[str, frozenset[str]]:
    """The keys that are written below each [resource.NAME]."""
    return {
        name: frozenset((*section, *(f"resync.{key}" for key in _tables({"": section}, "").get("resync", {}))))
        for name, section in _tables(data, "resource").items()
    }


def _ssh_given(data: dict[str, Any]) -> dict[str, frozenset[str]]:
    """The keys that are written in [ssh], as "", and in each [node.NAME], as NAME."""
    ssh = data.get("ssh", {})
    return {
        **{name: frozenset(section) for name, section in _tables(data, "node").items()},
        "": frozenset(ssh if isinstance(ssh, dict) else ()),
    }
