"""`orchestrate explain`: finds a rule, an alarm or a word of a message in the documentation, also without a network."""

from __future__ import annotations

import json
import os
import re
import shutil
import sys

import click
from attrs import asdict
from rich.console import Console
from rich.markdown import Markdown
from rich.text import Text

from orchestrator.cli import completers
from orchestrator.documentation_search import (
    ManualExcerpt,
    page_paths,
    page_titles,
    read_attached_file,
    read_manual_pages,
    read_topic_aliases,
    search_manual,
    unfold_tables,
)
from orchestrator.errors import ConfigError
from orchestrator.text.did_you_mean import did_you_mean_hint

LINK_TO_A_PAGE = re.compile(r"\[([^\]]+)\]\((?!https?:)[^)]*\)")
"""It leads nowhere on a terminal."""


@click.command()
@click.argument("topic", nargs=-1, shell_complete=completers.complete_explain_topics)
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
def explain(topic: tuple[str, ...], as_json: bool) -> int:
    """Explain what TOPIC means, and what to do. Without TOPIC, list the pages of the documentation.

    \b
    TOPIC can be
      a word of `status`             orchestrate explain merely behind
      a message of DRBD              orchestrate explain Split-Brain detected
      a rule in a refusal            orchestrate explain no-create-md
      an alarm                       orchestrate explain split-brain
      a heading, or a page           orchestrate explain hazards

    What is longer than the terminal is shown with the program in PAGER, or with `less`."""
    known = read_manual_pages()
    wanted = " ".join(topic)
    attached = read_attached_file(wanted)
    if attached is not None:
        found_file = [asdict(ManualExcerpt(wanted, "", attached))]
        click.echo(json.dumps(found_file, indent=2) if as_json else attached.removesuffix("\n"))
        return 0
    found = (
        search_manual(wanted, known)
        if topic
        else tuple(ManualExcerpt(page, title, "") for page, title in page_titles(known).items())
    )
    if not found:
        raise ConfigError(
            f"the documentation does not explain {wanted!r}.{did_you_mean_hint(wanted, _known_topics(known))}\n"
            "  To list its pages: `orchestrate explain`"
        )
    if as_json:
        click.echo(json.dumps([asdict(one) for one in found], indent=2))
    elif not topic:
        click.echo("\n".join(f"{one.page:20} {one.heading}" for one in found))
    elif not sys.stdout.isatty():
        for one in found:
            click.echo(f"{_excerpt_location(one)}\n\n{one.text}\n")
    else:
        print_or_page(render_excerpts(found, shutil.get_terminal_size().columns))
    return 0


def _excerpt_location(found: ManualExcerpt) -> str:
    return f"docs/{page_paths()[found.page]}" + (f", {found.heading}" if found.heading else "")


def print_or_page(lines: list[str]) -> None:
    """Print lines on a terminal: with a pager if they do not fit."""
    text = "\n".join(lines)
    if len(lines) < shutil.get_terminal_size().lines - 1:  # the prompt before it and after it
        click.echo(text)
    else:
        click.echo_via_pager(text)


def render_excerpts(found: tuple[ManualExcerpt, ...], width: int) -> list[str]:
    """These places, for a terminal."""
    console = Console(
        width=width, force_terminal=True, color_system="standard" if "NO_COLOR" not in os.environ else None
    )
    with console.capture() as printed:
        for one in found:
            console.rule(Text(_excerpt_location(one)), align="left")
            console.print(Markdown(unfold_tables(LINK_TO_A_PAGE.sub(r"\1", one.text))))
    return [line.rstrip() for line in printed.get().splitlines()]


def _known_topics(known: dict[str, str]) -> set[str]:
    """Pages, their parts, and the words that begin a row of a table."""
    rows = {word for text in known.values() for word in re.findall(r"^\| `([^`]+)`", text, re.MULTILINE)}
    return {*rows, *known, *read_topic_aliases()}
