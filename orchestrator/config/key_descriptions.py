"""Reads what the sections of cluster.toml say about themselves, for the schema and for docs/reference/configuration.md.

A section's docstring begins with its heading. The string below each key is "Meaning. Values: values.".
A unit of time comes from the key's type. Both are Markdown, with links as seen from docs/reference/configuration.md.
Loading a cluster.toml reads none of them.
"""

from __future__ import annotations

import ast
import inspect
import re
from functools import cache
from itertools import pairwise
from pathlib import Path
from typing import Any

from attrs import AttrsInstance, Factory, fields, frozen, has

from orchestrator.config.section_introspection import named_section_class, section_key_types, time_unit_of_key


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
    written, types, keys = _attribute_docstrings(source), section_key_types(kind), {}
    for one in fields(kind):
        if has(types[one.name]) or named_section_class(types[one.name]) is not None:
            continue
        meaning, _, said = written.get(one.name, "").partition(" Values: ")
        unit = time_unit_of_key(kind, one.name)
        values = ", ".join(filter(None, (unit.name if unit else "", said.removesuffix("."))))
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
