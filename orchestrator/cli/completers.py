"""What the shell completes after a command: names that are in cluster.toml, and topics of `explain`.

It reads files only. Whatever is wrong with them, the shell gets no names, and the command itself says why.
"""

from __future__ import annotations

import tomllib
from pathlib import Path
from typing import Any

import click


def _config_section_names(ctx: click.Context, kind: str) -> list[str]:
    """Names of the sections [kind.NAME] of the cluster.toml that is named, or would be used."""
    named = (ctx.obj or {}).get("config") if isinstance(ctx.obj, dict) else None
    path = named or ctx.find_root().params.get("config") or Path("cluster.toml")
    try:
        found: Any = tomllib.loads(Path(path).read_text(encoding="utf-8")).get(kind, {})
    except (OSError, ValueError):
        return []
    return list(found) if isinstance(found, dict) else []


def complete_node_names(ctx: click.Context, _: click.Parameter, incomplete: str) -> list[str]:
    """Nodes of the cluster."""
    return [name for name in _config_section_names(ctx, "node") if name.startswith(incomplete)]


def complete_resource_names(ctx: click.Context, _: click.Parameter, incomplete: str) -> list[str]:
    """Resources of the cluster."""
    return [name for name in _config_section_names(ctx, "resource") if name.startswith(incomplete)]


def complete_service_names(ctx: click.Context, _: click.Parameter, incomplete: str) -> list[str]:
    """Services of the cluster."""
    return [name for name in _config_section_names(ctx, "service") if name.startswith(incomplete)]


def complete_explain_topics(ctx: click.Context, _: click.Parameter, incomplete: str) -> list[str]:
    """Pages, and the names that stand in backticks at the beginning of a table's row: rules, alarms, words."""
    import re

    from orchestrator.documentation_search import read_manual_pages, read_topic_aliases

    known = read_manual_pages()
    names = {name for text in known.values() for name in re.findall(r"^\| `([a-z][\w-]+)`", text, re.MULTILINE)}
    return sorted(name for name in {*known, *read_topic_aliases(), *names} if name.startswith(incomplete))
