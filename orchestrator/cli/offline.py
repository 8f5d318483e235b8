"""`orchestrate check --offline`: what cluster.toml says, and its mistakes. No node is contacted."""

from __future__ import annotations

import json
import sys
from pathlib import Path

import click

from orchestrator.advised import finding_document
from orchestrator.config.load import Understood, understand
from orchestrator.config.mistakes import Mistake, printable
from orchestrator.errors import ConfigError
from orchestrator.render import console, say
from orchestrator.render.cluster import cluster_lines
from states.advice.finding import Finding, Weight


def check_offline(path: Path, as_json: bool) -> int:
    """Print what was understood. Returns the exit code: that of a ConfigError if there is a mistake."""
    found = understand(path)
    if as_json:
        findings = [
            *(_finding(path, one, Weight.PROBLEM) for one in found.mistakes),
            *(_finding(path, one, Weight.NOTE) for one in found.notes),
        ]
        click.echo(json.dumps([finding_document(one, path) for one in findings], indent=2))
    else:
        _draw(path, found)
    return ConfigError.code if found.mistakes else 0


def _finding(path: Path, one: Mistake, weight: Weight) -> Finding:
    what = f"{one.key}: {one.what}" if one.key else one.what
    return Finding(weight, f"{path}: {one.place}", what, one.seen, one.write)


def _draw(path: Path, found: Understood) -> None:
    out = console(sys.stdout)
    for line in cluster_lines(found.config):
        say(out, printable(line))
    for note in found.notes:
        say(out, f"note: {note}")
    if not found.mistakes:
        say(out, f"{path} has no mistakes. No node was contacted.", "green")
        return
    say(out, f"{path} has {len(found.mistakes)} mistake{'s' if len(found.mistakes) > 1 else ''}:", "bold red")
    for mistake in found.mistakes:
        say(out, f"  {mistake}")
