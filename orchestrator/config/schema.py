"""The JSON schema of cluster.toml, for editors. `python -m orchestrator.config.schema` prints docs/cluster.schema.json.

Keys, types and defaults are those of the section classes. What a key means, and which words it takes, is read from
docs/configuration.md.
"""

from __future__ import annotations

import json
import re
import typing
from typing import Any

from attrs import NOTHING, AttrsInstance, Factory, fields, has

from orchestrator.config.section_types import named_section_class, section_key_types
from orchestrator.config.sections import Config, VolumeSection
from orchestrator.manual_search import LINK, read_manual_pages, split_table_row

TYPES = {bool: "boolean", int: "integer", float: "number", str: "string"}
WORDS = re.compile(r'(`"[^"`]*"`(, )?)+')
"""A cell that names every text which the key takes."""

Rows = dict[tuple[str, str], tuple[str, str]]
"""By heading and key: the values that it takes, and its meaning."""


def cluster_schema() -> str:
    """The schema as it stands in docs/."""
    whole = {
        "$schema": "http://json-schema.org/draft-07/schema#",
        "title": "cluster.toml",
        **_section_schema(Config, "", _read_documented_keys()),
    }
    return json.dumps(whole, indent=1, ensure_ascii=False) + "\n"


def _section_schema(kind: type[AttrsInstance], heading: str, rows: Rows) -> dict[str, Any]:
    """A table with its keys. `heading`: without brackets, such as node.NAME; "" for the whole file."""
    known = section_key_types(kind)
    found: dict[str, Any] = {"type": "object", "additionalProperties": False, "properties": {}}
    if heading:
        found["description"] = " ".join((kind.__doc__ or "").split())
    for one in fields(kind):
        if one.name not in known:
            continue  # what the program adds to the file
        at = f"{heading}.{one.name}".lstrip(".")
        inner = named_section_class(known[one.name])
        if inner is VolumeSection:
            numbered = {"^[0-9]{1,9}$": _section_schema(inner, f"{at}.N", rows)}
            made = {"type": "object", "additionalProperties": False, "patternProperties": numbered}
        elif inner is not None:
            made = {"type": "object", "additionalProperties": _section_schema(inner, f"{at}.NAME", rows)}
        elif has(known[one.name]):
            made = _section_schema(known[one.name], at, rows)
        else:
            made = _type_schema(known[one.name]) | _description_default_and_enum(one.default, *rows[heading, one.name])
        found["properties"][one.name] = made
    required = [one.name for one in fields(kind) if one.default is NOTHING]
    return found | ({"required": required} if required else {})


def _type_schema(kind: Any) -> dict[str, Any]:
    if typing.get_origin(kind) is dict:
        return {"type": "object", "additionalProperties": _type_schema(typing.get_args(kind)[1])}
    if typing.get_origin(kind) in (tuple, list):
        return {"type": "array", "items": _type_schema(typing.get_args(kind)[0])}
    return {"type": TYPES[kind]}


def _description_default_and_enum(default: Any, values: str, meaning: str) -> dict[str, Any]:
    """What an editor shows of a key, and offers for it."""
    found: dict[str, Any] = {"description": f"{meaning} ({values})" if meaning else values}
    if default is not NOTHING:
        # attrs types a Factory as its value
        found["default"] = default.factory() if isinstance(default, Factory) else default  # type: ignore[arg-type]
    if WORDS.fullmatch(values):
        words = re.findall(r'"([^"]*)"', values)
        found["enum"] = [*words, *(word for word in (found.get("default"),) if word is not None and word not in words)]
    return found


def _read_documented_keys() -> Rows:
    """The tables of docs/configuration.md."""
    found, heading = dict[tuple[str, str], tuple[str, str]](), ""
    for line in read_manual_pages()["configuration"].splitlines():
        title = re.fullmatch(r"#+ \[(.+)\]", line)
        heading = title[1] if title is not None else "" if line.startswith("#") else heading
        if heading and line.startswith("| `"):
            key, _, values, meaning = split_table_row(LINK.sub(r"\1", line))
            found[heading, key.strip("`")] = values, meaning
    return found


if __name__ == "__main__":
    print(cluster_schema(), end="")
