"""What people look at: plans, findings, journals, and a run's progress. Colour and bars only on a terminal."""

from __future__ import annotations

import datetime as dt
from collections.abc import Iterable, Iterator
from enum import Enum
from functools import partial
from typing import NamedTuple, TextIO

from rich.console import Console
from rich.table import Table
from rich.text import Text

from orchestrator.advice_output import add_current_config_flag
from orchestrator.render.next_step import next_step_lines
from orchestrator.run.journal import Record, UnfinishedStep
from orchestrator.text.wrap_text import one_sentence_per_line, wrap_to_width
from states.diagnosis.formatting import describe_awaited_event
from states.model.change import Change
from states.model.problem import Problem, Severity
from states.model.remedy import Advice
from states.planning.plan import Plan
from states.watch.state_colours import (
    HealthColour,
    health_colour_of_state,
)

STYLES = {HealthColour.WELL: "green", HealthColour.BAD: "bold red", HealthColour.BETWEEN: "yellow"}


class Line(NamedTuple):
    """A sentence, and the style in which a terminal shows it."""

    text: str
    style: str = ""


def make_console(stream: TextIO | Console, kind: type[Console] = Console) -> Console:
    """A console that wraps nothing away when it is not a terminal."""
    if isinstance(stream, Console):
        return stream
    return kind(
        file=stream,
        width=None if stream.isatty() else 200,
        highlight=False,
        markup=False,
        emoji=False,
        soft_wrap=not stream.isatty(),
    )


def print_wrapped(out: Console, text: str, style: str = "") -> None:
    """Print a sentence. On a terminal its lines are broken between words; elsewhere it stays one line, for `grep`."""
    text = add_current_config_flag(text)
    out.print(wrap_to_width(text, out.width) if out.is_terminal else text, style=style, soft_wrap=True)


def unwrapped(lines: Iterable[Text]) -> Text:
    """The lines for a screen that is drawn again and again: each takes one row, and is cut if it is too long."""
    return Text("\n", no_wrap=True, overflow="ellipsis").join(lines)


def colour_of_state(state: Enum) -> str:
    """The colour of a state: well, bad, or in between."""
    return STYLES[health_colour_of_state(state)]


INDENT = " " * 4
WIDE_TERMINAL_COLUMNS = 90
"""Columns of a terminal in which a resource's row has room for blanks around its words."""


def print_next_step(advice: Advice | None, stream: TextIO | Console) -> None:
    """Print the next step, if there is one. A command prints it last."""
    out = make_console(stream)
    for line in next_step_lines(advice) if advice is not None else ():
        print_wrapped(out, line, "bold")


# -- check -------------------------------------------------------------------------------------------------------------

SEVERITY_STYLES = {Severity.CRITICAL: "bold red", Severity.WARNING: "yellow", Severity.NOTICE: ""}


def print_findings(found: tuple[Problem, ...], stream: TextIO | Console) -> None:
    """Print each finding in up to three parts: what is wrong, what was seen, and what to do."""
    out = make_console(stream)
    if not found:
        out.print("nothing found", style="green")
    for one in found:
        for line in problem_lines(one):
            print_wrapped(out, *line)


def problem_lines(one: Problem) -> Iterator[Line]:
    """Yield what is wrong, what was seen, and what to do."""
    yield Line(one.headline, SEVERITY_STYLES[one.severity])
    if one.evidence:  # a supervisor's record keeps none
        yield Line(f"    seen: {one.evidence}")
    yield Line(f"    do:   {one_sentence_per_line(one.remedy, ' ' * 10)}")


# -- plan --------------------------------------------------------------------------------------------------------------


def print_changes(changes: Iterable[Change], stream: TextIO, *, marks_losses: bool = False) -> None:
    """Print each change on a line. `marks_losses`: those that need consent come last, below a heading."""
    out, found = make_console(stream), list(changes)
    losses = [one for one in found if one.needs_consent and marks_losses]
    for one in (one for one in found if one not in losses):
        print_wrapped(out, one.words)
    if losses:
        print_wrapped(out, "This needs your consent:", "bold")
    for one in losses:
        print_wrapped(out, f"  {one.words}", "yellow")


def print_plan(plan: Plan, stream: TextIO) -> None:
    """Print the plan's items in order, each with its reason and the numbers of the items that it needs."""
    out = make_console(stream)
    number = {item.key: place for place, item in enumerate(plan.items, 1)}
    if not plan.items and plan.refused is None:
        out.print("nothing to do")
    if plan.items:
        table = Table(box=None, pad_edge=False)
        for heading in ("#", "after", "node", "what", "because"):
            table.add_column(heading, justify="right" if heading == "#" else "left", overflow="fold")
        for item in plan.items:
            after = ",".join(str(number[key]) for key in item.needs)
            danger = bool(item.step and item.step.destructive)
            words = f"{item.resource}: {item.what}" + (" (cannot be undone)" if danger else "")
            table.add_row(
                str(number[item.key]), after, item.node or "both", Text(words, "bold" if danger else ""), item.because
            )
        out.print(table)
    for warning in plan.warnings:
        print_wrapped(out, f"warning: {warning}", "yellow")


# -- journal -----------------------------------------------------------------------------------------------------------


def print_journal(records: Iterable[Record], unfinished: tuple[UnfinishedStep, ...], stream: TextIO) -> None:
    """Print one line for each record. Steps whose outcome is not known are repeated at the end."""
    out = make_console(stream)
    show = out.print if out.is_terminal else partial(print, file=stream)  # the same text in a tenth of the time
    empty = True
    for record in records:
        at = dt.datetime.fromtimestamp(record["at"], dt.UTC).strftime("%Y-%m-%d %H:%M:%S")
        show(f"{at}  {_format_journal_record(record)}")
        empty = False
    if empty:
        out.print("The journal is empty: no command has changed anything from this machine.")
    for intent in unfinished:
        out.print(f"outcome not known: {intent.key} ({intent.op}) on {intent.node}", style="bold yellow")


JOURNAL_LINES = {
    "run": "run {run}: {goal}",
    "intent": "  intent   {key} ({effect}): {because}",
    "known": "  known    {resource} on {node}: {identifiers}",
    "end": "end {run}: {said}",
    "consent": "agreed {resource}: {victim} loses its changes (token {token}), says {by}",
    "fence": "fence {node}: switched off from {told[0]}, typed by {by}",
    "fence-ack": "fence-ack {node}: it has no power, says {by}",
    "reported": "report of {resource}: {place}",
    "repairing": "  repairs  {resource}: blocks of {node} that differ are saved, then overwritten",
    "explained": "explained {topic}",
    "recount": "a person's command has ended: repairs are counted anew",
    "kept": "  kept     {resource}: blocks of {node} in {place}",
}
"""By the kind of record, for those that need no more than their fields."""


def _format_journal_record(record: Record) -> str:
    match record["kind"]:
        case kind if kind in JOURNAL_LINES:
            return JOURNAL_LINES[kind].format_map(record)
        case "outcome" if record["said"] == "exited":
            told = f": {record['text']}" if record.get("text") else ""
            return (
                f"  outcome  {record['key']}: exit {record['code']} after {record['ended'] - record['began']:.2f} s on "
                f"the node{told}"
            )
        case "outcome":
            return f"  outcome  {record['key']}: {record['said']}: {record.get('why') or record.get('text', '')}"
        case "moved":
            mark = " (no row of the table: a surprise)" if record["surprise"] else f" ({record['event']})"
            return f"  moved    {record['resource']}: {record['from'] or '-'} -> {record['to']}{mark}"
        case "looked":
            return f"  looked   {record['node']}: {record['state']}{': ' + record['why'] if record['why'] else ''}"
        case "marked":
            return f"  marked   {record['node']}: {record['text'] or 'no longer in maintenance'}"
        case "awaits":
            return f"  waits    {_describe_awaited_event(record)}"
        case "came":
            return f"  waited   {_describe_awaited_event(record)}, for {record['waited']:.2f} s"
        case "assessed":
            return f"shown {record['resource']}: {'' if record['split'] else 'no '}split brain, token {record['token']}"
        case "verified":
            ended = f"{record['blocks']} blocks differ" if record["finished"] else "broken off"
            return f"  verified {record['resource']} on {record['node']}: {ended}"
        case kind:
            return f"  {kind} " + " ".join(
                f"{key}={value}" for key, value in record.items() if key not in ("at", "kind", "run")
            )


def _describe_awaited_event(record: Record) -> str:
    resource = record["resource"]
    return (
        f"{resource}: until {describe_awaited_event(record['event'])}"
        if resource
        else f"until {describe_awaited_event(record['event'], 'a layer')}"
    )
