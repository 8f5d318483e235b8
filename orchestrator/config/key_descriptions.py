"""Reads what the sections of cluster.toml say about themselves, for the schema and for docs/reference/configuration.md.

A section's docstring begins with its heading. The string below each key is "Meaning. Values: unit or values.". Both are
Markdown, with links as seen from docs/reference/configuration.md. They are read from the source, so loading a file costs nothing.
"""

from __future__ import annotations

import ast
import inspect
import re
from fractions import Fraction
from functools import cache
from itertools import pairwise
from pathlib import Path
from typing import Any

from attrs import AttrsInstance, Factory, fields, frozen, has

from orchestrator.config.section_introspection import named_section_class, section_key_types

SECONDS_OF_UNIT = {
    "milliseconds": Fraction(1, 1000),
    "0.1 s": Fraction(1, 10),
    "seconds": Fraction(1),
    "hours": Fraction(3600),
    "days": Fraction(86400),
}


@frozen
class KeyDescription:
    """The description of one key of cluster.toml. `default` is attrs' NOTHING if the key is required."""

    default: Any
    values: str
    meaning: str

    @property
    def time_unit(self) -> str:
        """The key's unit of time, as SECONDS_OF_UNIT names it; "" if the key is not a duration."""
        unit = self.values.partition(",")[0]
        return unit if unit in SECONDS_OF_UNIT else ""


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
        parts = re.fullmatch(r"(.+) Values: (.+)\.", written.get(one.name, ""))
        if parts is None:
            raise ValueError(f'{kind.__name__}.{one.name} needs a docstring of the form "Meaning. Values: unit."')
        # attrs types a Factory as its value
        default = one.default.factory() if isinstance(one.default, Factory) else one.default  # type: ignore[arg-type]
        keys[one.name] = KeyDescription(default, parts[2], parts[1])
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
