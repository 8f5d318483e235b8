"""`orchestrate check --offline`: what cluster.toml says, and its mistakes. No node is contacted."""

from __future__ import annotations

import json
import sys
from pathlib import Path

import click
from attrs import evolve

from orchestrator.advice_output import finding_to_json
from orchestrator.config.errors import ConfigMistake, escape_control_characters
from orchestrator.config.load import ParsedConfig, parse_config_leniently
from orchestrator.config.secret_sources import UnreadSecretMistake
from orchestrator.errors import ConfigError
from orchestrator.render import make_console, print_wrapped
from orchestrator.render.config_summary import config_summary_lines
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import advise_edit


def parse_config_offline(path: Path) -> ParsedConfig:
    """As `parse_config_leniently`, but a secret that cannot be read is a note. Do not act on the result, because a
    placeholder stands for that secret."""
    found = parse_config_leniently(path)
    unread = [one for one in found.mistakes if isinstance(one, UnreadSecretMistake)]
    notes = (evolve(one, what=f"{one.what}, so other commands refuse this file here") for one in unread)
    return evolve(
        found, mistakes=tuple(one for one in found.mistakes if one not in unread), notes=(*found.notes, *notes)
    )


CONFIG_MISTAKE = ProblemKind("config-mistake", Severity.WARNING)


def check_offline(path: Path, as_json: bool) -> int:
    """Print what was understood. Returns the exit code: that of a ConfigError if there is a mistake."""
    found = parse_config_offline(path)
    if as_json:
        click.echo(json.dumps([finding_to_json(one, path) for one in offline_findings(path, found)], indent=2))
    else:
        _print_summary_and_mistakes(path, found)
    return ConfigError.code if found.mistakes else 0


def offline_findings(path: Path, found: ParsedConfig) -> tuple[Problem, ...]:
    """The mistakes of a file, then the notes."""
    return (
        *(_finding_from_mistake(path, one, Severity.WARNING) for one in found.mistakes),
        *(_finding_from_mistake(path, one, Severity.NOTICE) for one in found.notes),
    )


def _finding_from_mistake(path: Path, one: ConfigMistake, weight: Severity) -> Problem:
    what = f"{one.key}: {one.what}" if one.key else one.what
    return Problem(
        CONFIG_MISTAKE,
        f"{path}: {one.line_and_column}",
        what,
        one.seen,
        advise_edit(one.write or "correct that line"),
        weight,
    )


def _print_summary_and_mistakes(path: Path, found: ParsedConfig) -> None:
    out = make_console(sys.stdout)
    for line in config_summary_lines(found.config):
        print_wrapped(out, escape_control_characters(line))
    for note in found.notes:
        print_wrapped(out, f"note: {note}")
    if not found.mistakes:
        print_wrapped(out, f"{path} has no mistakes. No node was contacted.", "green")
        return
    print_wrapped(out, f"{path} has {len(found.mistakes)} mistake{'s' if len(found.mistakes) > 1 else ''}:", "bold red")
    for mistake in found.mistakes:
        print_wrapped(out, f"  {mistake}")
