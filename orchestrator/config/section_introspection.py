"""The sections of cluster.toml and their keys, as the classes have them."""

from __future__ import annotations

import types
import typing
from functools import cache
from typing import Any

from attrs import AttrsInstance, has

from orchestrator.config.sections import Config
from orchestrator.text.durations import TimeUnit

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
