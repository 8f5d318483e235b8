"""The JSON schema of cluster.toml, for editors. `python -m orchestrator.config.schema` prints docs/cluster.schema.json.

Keys, types and defaults are those of the section classes, and the descriptions are their docstrings.
"""

from __future__ import annotations

import json
import math
import re
import types
import typing
from typing import Any

from attrs import NOTHING, AttrsInstance, fields, has

from orchestrator.config.secret_sources import NAME_PATTERNS, SECRET_FILE_SOURCES, holds_secret, names_secret_file
from orchestrator.config.section_introspection import (
    KeyDescription,
    describe_section,
    named_section_class,
    range_of_key,
    section_key_types,
    time_unit_of_key,
)
from orchestrator.config.sections import Config, VolumeSection
from orchestrator.documentation_search import LINK
from orchestrator.text.durations import DURATION

TYPES = {bool: "boolean", int: "integer", float: "number", str: "string"}
WORDS = re.compile(r'(`"[^"`]*"`(, )?)+')
"""Values that name every text which the key takes."""


def cluster_schema() -> str:
    """The schema as it stands in docs/."""
    whole = {
        "$schema": "http://json-schema.org/draft-07/schema#",
        "title": "cluster.toml",
        **_section_schema(Config),
    }
    return json.dumps(whole, indent=1, ensure_ascii=False) + "\n"


def _section_schema(kind: type[AttrsInstance]) -> dict[str, Any]:
    """A table with its keys. The whole file has only sections."""
    found: dict[str, Any] = {"type": "object", "additionalProperties": False, "properties": {}}
    keys: dict[str, KeyDescription] = {}
    if kind is not Config:
        section = describe_section(kind)
        found["description"], keys = _without_links(section.text), section.keys
    for name, key_type in section_key_types(kind).items():
        inner = named_section_class(key_type)
        if inner is VolumeSection:
            numbered = {"^[0-9]{1,9}$": _section_schema(inner)}
            made = {"type": "object", "additionalProperties": False, "patternProperties": numbered}
        elif inner is not None:
            made = {"type": "object", "additionalProperties": _section_schema(inner)}
        elif has(key_type):
            made = _section_schema(key_type)
        else:
            made = _key_schema(kind, name, key_type) | _description_default_and_enum(keys[name])
            if (allowed := range_of_key(kind, name)) is not None:
                made["minimum"] = 0 if allowed.or_zero else allowed.least
                made |= {"maximum": allowed.most} if math.isfinite(allowed.most) else {}
            if time_unit_of_key(kind, name) and key_type in (int, float):
                made |= {"type": [made["type"], "string"], "pattern": DURATION.pattern}
        found["properties"][name] = made
    required = [one.name for one in fields(kind) if one.default is NOTHING]
    return found | ({"required": required} if required else {})


def _key_schema(section: type[AttrsInstance], key: str, kind: Any) -> dict[str, Any]:
    """What a key takes. In the place of a secret, a table may name its source."""
    if names_secret_file(section, key):
        return _source_schema("string", SECRET_FILE_SOURCES)
    if not holds_secret(section, key):
        return _type_schema(kind)
    secret = _source_schema("string", (*NAME_PATTERNS,))
    if typing.get_origin(kind) is dict:
        return {"type": "object", "additionalProperties": secret}
    return _source_schema("array", (*NAME_PATTERNS,)) | {"items": secret} if typing.get_origin(kind) else secret


def _source_schema(plain_type: str, sources: tuple[str, ...]) -> dict[str, Any]:
    return {
        "type": [plain_type, "object"],
        "properties": {one: {"type": "string"} for one in sources},
        "additionalProperties": False,
        "minProperties": 1,
        "maxProperties": 1,
    }


def _type_schema(kind: Any) -> dict[str, Any]:
    if typing.get_origin(kind) is types.UnionType:
        return {"anyOf": list(map(_type_schema, typing.get_args(kind)))}
    if typing.get_origin(kind) is dict:
        return {"type": "object", "additionalProperties": _type_schema(typing.get_args(kind)[1])}
    if typing.get_origin(kind) in (tuple, list):
        return {"type": "array", "items": _type_schema(typing.get_args(kind)[0])}
    return {"type": TYPES[kind]}


def _description_default_and_enum(key: KeyDescription) -> dict[str, Any]:
    """What an editor shows of a key, and offers for it."""
    found: dict[str, Any] = {"description": _without_links(f"{key.meaning} Values: {key.values}.")}
    if key.default is not NOTHING:
        found["default"] = key.default
    if WORDS.fullmatch(key.values):
        words = re.findall(r'"([^"]*)"', key.values)
        found["enum"] = words if key.default is NOTHING or key.default in words else [*words, key.default]
    return found


def _without_links(markdown: str) -> str:
    """The text on one line. Its links would lead nowhere in an editor."""
    return LINK.sub(r"\1", " ".join(markdown.split()))


if __name__ == "__main__":
    print(cluster_schema(), end="")
