"""The keys of each section, with the types and descriptions that their classes give them."""

from __future__ import annotations

import ast
import inspect
import re
import types
import typing
from collections.abc import Iterator
from functools import cache
from itertools import pairwise
from pathlib import Path
from typing import Any

from attrs import AttrsInstance, Factory, fields, frozen, has

from orchestrator.config.sections import Config
from orchestrator.text.durations import TimeUnit
from orchestrator.text.number_range import PORT, Range
from orchestrator.text.write_toml import toml_value

BOOLEANS = {"yes": True, "on": True, "true": True, "no": False, "off": False, "false": False}
"""How people write true and false."""


@cache
def section_key_types(kind: type[AttrsInstance]) -> dict[str, Any]:
    """The keys of a section, each with its type. Those of the whole file are its sections."""
    found = {name: _unwrap_optional(one) for name, one in typing.get_type_hints(kind).items()}
    if kind is Config:
        return {name: one for name, one in found.items() if has(one) or named_section_class(one) is not None}
    return found


def time_unit_of_key(kind: type[AttrsInstance], key: str) -> TimeUnit | None:
    """None if the key is no length of time."""
    declared = typing.get_args(_annotated_types(kind)[key])
    return next((one for one in declared if isinstance(one, TimeUnit)), None)


def range_of_key(kind: type[AttrsInstance], key: str) -> Range | None:
    """None if the key is no number, or takes any."""
    declared = typing.get_args(_annotated_types(kind)[key])
    return next((one for one in declared if isinstance(one, Range)), None)


def numbers_out_of_range(section: AttrsInstance, at: str = "") -> Iterator[str]:
    """Yield the mistakes in this section and those below it, each as `key: what was expected`."""
    kind = type(section)
    for key in section_key_types(kind):
        value, allowed = getattr(section, key), range_of_key(kind, key)
        if has(type(value)):
            yield from numbers_out_of_range(value, f"{at}{key}.")
        elif named_section_class(section_key_types(kind)[key]) is not None:
            for name, one in value.items():
                yield from numbers_out_of_range(one, f"{at}{key}.{name}.")
        elif allowed is not None and value is not None and not allowed.has(value):
            unit = time_unit_of_key(kind, key)
            yield f"{at}{key}: {allowed}{f' ({unit.name})' if unit else ''} was expected, found {toml_value(value)}"


@cache
def _annotated_types(kind: type[AttrsInstance]) -> dict[str, Any]:
    return typing.get_type_hints(kind, include_extras=True)


@cache
def possible_types_of_key(key: str) -> frozenset[Any]:
    """The types that a key of this name has, in any section."""
    return frozenset(
        section_key_types(section)[key]
        for section in section_classes_by_heading().values()
        if key in section_key_types(section)
    )


def named_section_class(kind: Any) -> type[AttrsInstance] | None:
    """The class of each [kind.NAME], if there can be several."""
    inner = typing.get_args(kind)[1:]
    return inner[0] if typing.get_origin(kind) is dict and has(inner[0]) else None


def _unwrap_optional(kind: Any) -> Any:
    """X of `X | None`."""
    if typing.get_origin(kind) in (types.UnionType, typing.Union):
        return next(one for one in typing.get_args(kind) if one is not type(None))
    return kind


@cache
def section_classes_by_heading() -> dict[str, type[AttrsInstance]]:
    """Every section's class by its heading, such as [node.NAME.fence]."""
    found: dict[str, type[AttrsInstance]] = {}

    def collect_subsections(kind: type[AttrsInstance], prefix: str) -> None:
        for name, one in section_key_types(kind).items():
            inner = named_section_class(one)
            section = inner or (one if has(one) else None)
            if section is not None:
                heading = f"{prefix}{name}.NAME" if inner is not None else f"{prefix}{name}"
                found[f"[{heading}]"] = section
                collect_subsections(section, f"{heading}.")

    collect_subsections(Config, "")
    return found


# Reads what the sections of cluster.toml say about themselves, for the schema and for
# docs/reference/configuration.md.
#
# A section's docstring begins with its heading. The string below each key is "Meaning. Values: values.". Its range
# and its unit of time come from its type. Both are Markdown, with links as seen from docs/reference/configuration.md. Loading
# a cluster.toml reads none of them.


@frozen
class KeyDescription:
    """The description of one key of cluster.toml. `default` is attrs' NOTHING if the key is required."""

    default: Any
    values: str
    meaning: str


@frozen
class SectionDescription:
    """The description of one section, with its keys in the order of its class. Nested sections are not among the
    keys."""

    heading: str
    text: str
    keys: dict[str, KeyDescription]


def describe_section(kind: type[AttrsInstance]) -> SectionDescription:
    """Describe a section from the docstrings of its class. Raises ValueError if a docstring is missing or has another
    form."""
    source = _classes_in_file(inspect.getfile(kind))[kind.__name__]
    head = re.fullmatch(r"(\[\S+\]): (.+)", ast.get_docstring(source) or "", re.DOTALL)
    if head is None:
        raise ValueError(f'{kind.__name__} needs a docstring of the form "[heading]: Text."')
    bases = (_classes_in_file(inspect.getfile(one))[one.__name__] for one in kind.__mro__ if has(one))
    written = {key: text for base in bases for key, text in _attribute_docstrings(base).items()}
    types, keys = section_key_types(kind), {}
    for one in fields(kind):
        if has(types[one.name]) or named_section_class(types[one.name]) is not None:
            continue
        meaning, _, said = written.get(one.name, "").partition(" Values: ")
        unit = time_unit_of_key(kind, one.name)
        allowed = range_of_key(kind, one.name)
        shown = "" if allowed in (None, PORT) else str(allowed)
        values = ", ".join(filter(None, (unit.name if unit else "", said.removesuffix("."), shown)))
        if not (meaning and values):
            raise ValueError(f'{kind.__name__}.{one.name} needs a docstring of the form "Meaning. Values: unit."')
        # attrs types a Factory as its value
        default = one.default.factory() if isinstance(one.default, Factory) else one.default  # type: ignore[arg-type]
        keys[one.name] = KeyDescription(default, values, meaning)
    return SectionDescription(head[1], head[2], keys)


@cache
def _classes_in_file(path: str) -> dict[str, ast.ClassDef]:
    return {one.name: one for one in ast.parse(Path(path).read_bytes()).body if isinstance(one, ast.ClassDef)}


def _attribute_docstrings(source: ast.ClassDef) -> dict[str, str]:
    """The string below each field, on one line."""
    found = {}
    for pair in pairwise(source.body):
        match pair:
            case ast.AnnAssign(target=ast.Name(id=name)), ast.Expr(value=ast.Constant(value=str(text))):
                found[name] = " ".join(text.split())
    return found
