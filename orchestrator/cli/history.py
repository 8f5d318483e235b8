"""`orchestrate history`: gathers the records of this machine and of the nodes, and tells the incidents."""

from __future__ import annotations

import json
import sys
from itertools import takewhile
from pathlib import Path

import anyio
import click
from click.core import ParameterSource
from rich.console import Console

from orchestrator.cli.common import connect_to_nodes, wall_clock
from orchestrator.cli.journal import journals_on_this_machine
from orchestrator.cli.moments import FORMS, MomentOption
from orchestrator.config import Config, load
from orchestrator.errors import ConfigError
from orchestrator.node_call import ask_each
from orchestrator.render import make_console
from orchestrator.run.history import NodeHistoryError, as_stored, read_history, read_history_on_node
from orchestrator.run.journal import JournalError, records_newest_first
from orchestrator.text.wrap_text import wrap_to_width
from orchestrator.web.history_json import history_to_json
from orchestrator.web.report import local_time, render_report
from states.history.incident_words import (
    KIND_WORDS,
    describe_cause,
    describe_past_job,
    describe_verify,
    incident_events,
    summarize_history,
    summarize_incident,
)
from states.history.incidents import History, Incident, IncidentKind, history_from_records
from states.history.records import HistoryRecord, deed_from_journal
from states.model.job import JobKind

STYLES = {
    IncidentKind.OUTAGE: "bold red",
    IncidentKind.CRITICAL: "bold red",
    IncidentKind.COPIES_DIFFER: "bold red",
    IncidentKind.PLANNED: "bold",
}
EARLIER_SECONDS = 86400.0
"""Journals are read so much further back, because an incident that reaches into the period is told whole."""


@click.command()
@click.option("--since", type=MomentOption(), default="30d", show_default=True, help=f"From when: {FORMS}.")
@click.option("--until", type=MomentOption(), help="Until when, in the same way. Without it: now.")
@click.option("-v", "--verbose", is_flag=True, help="Also print the course of each incident, and every backup.")
@click.option(
    "--html", type=click.Path(dir_okay=False, path_type=Path), help="Write a report for the period to this one file."
)
@click.option("--offline", is_flag=True, help="Do not ask the nodes. Use only what this machine has.")
@click.option("--json", "as_json", is_flag=True, help="Print the history as JSON.")
@click.pass_obj
def history(
    obj: dict[str, Path | None],
    since: float,
    until: float | None,
    verbose: bool,
    html: Path | None,
    offline: bool,
    as_json: bool,
) -> int:
    """Tell the incidents of a period: what failed, for how long clients were not served, who did what, and whether data
    was at risk.

    It reads what supervisors have recorded on this machine and on the nodes. A node that does not answer is named and
    skipped. Times are local."""
    if since >= min(wall_clock(), wall_clock() if until is None else until):
        raise click.UsageError("--since has to be in the past, and before --until")
    config = load(obj["config"] or Path("cluster.toml"))  # not `read_config`, which may need a node that answers
    skipped: dict[str, str] = {}
    records = _local_records(config, since, skipped)
    if not offline:
        records += anyio.run(_records_on_nodes, config, skipped)
    if html is not None and click.get_current_context().get_parameter_source("since") is ParameterSource.DEFAULT:
        since = max(since, min((one.at for one in records if one.at < (until or wall_clock())), default=since))
    found, name = history_from_records(records, since, until, wall_clock()), config.cluster.name
    for source, why in sorted(skipped.items()):
        click.echo(f"warning: the history of {source} is skipped: {why}", err=True)
    if html is not None:
        _write_report(html, render_report(name, found, sorted(skipped)))
    if as_json:
        missing = [{"source": source, "why": why} for source, why in sorted(skipped.items())]
        click.echo(json.dumps({"cluster": name, **history_to_json(found), "skipped": missing}))
    elif html is not None:
        click.echo(f"{summarize_history(found)}\nThe report is in {html}.")
    else:
        _print_history(make_console(sys.stdout), name, found, verbose=verbose)
    return 0


def _local_records(config: Config, since: float, skipped: dict[str, str]) -> list[HistoryRecord]:
    found: list[HistoryRecord] = []
    for path in journals_on_this_machine(config):
        try:
            found += read_history(path)
            for record in takewhile(lambda one: one["at"] >= since - EARLIER_SECONDS, records_newest_first(path)):
                deed = deed_from_journal(record)
                found += filter(None, [deed and as_stored(deed)])
        except (OSError, JournalError) as error:
            skipped[str(path)] = str(error).partition("\n")[0]
    return found


async def _records_on_nodes(config: Config, skipped: dict[str, str]) -> list[HistoryRecord]:
    found: list[HistoryRecord] = []

    async def read_node(node: str) -> None:
        try:
            found.extend(await read_history_on_node(remote.transport, node, config.cluster.name))
        except NodeHistoryError as error:
            skipped[node] = str(error)

    async with connect_to_nodes(config, compare=False) as remote:
        await ask_each(config.node_names, read_node)
    return found


def _write_report(path: Path, page: str) -> None:
    try:
        path.write_text(page, "utf-8")
    except OSError as error:
        raise ConfigError(f"The report cannot be written: {path}: {error.strerror}") from error


def _print_history(out: Console, cluster: str, found: History, *, verbose: bool) -> None:
    """Print the incidents, the jobs, the verifies and the totals. The newest incident and the totals come last, where a terminal
    shows them."""
    for incident in found.incidents:
        _print_incident(out, incident, verbose=verbose)
    backups = [job for job in found.jobs if job.about == JobKind.BACKUP.value]
    for job in found.jobs:
        if verbose or job not in backups[:-1]:  # a supervisor starts them every day
            _print_indented(out, f"{local_time(job.at):%Y-%m-%d %H:%M:%S}  {describe_past_job(job)}", 0)
    for verify in {one.about: one for one in found.verifies}.values():
        _print_indented(out, f"{local_time(verify.at):%Y-%m-%d %H:%M:%S}  {describe_verify(verify)}", 0)
    since, until = local_time(found.since), local_time(found.until)
    out.print(f"{cluster}, {since:%Y-%m-%d %H:%M} to {until:%Y-%m-%d %H:%M %Z}", style="bold")
    _print_indented(out, summarize_history(found), 2)
    if sum(one.kind is IncidentKind.OUTAGE for one in found.incidents) < len(found.outages):
        _print_indented(out, "An incident can have several outages.", 2)


def _print_incident(out: Console, incident: Incident, *, verbose: bool) -> None:
    start, end = local_time(incident.start), local_time(incident.end)
    until = (
        "now" if incident.ongoing else f"{end:%H:%M:%S}" if end.date() == start.date() else f"{end:%Y-%m-%d %H:%M:%S}"
    )
    out.print(
        f"{start:%Y-%m-%d %H:%M:%S} to {until}  {KIND_WORDS[incident.kind]}",
        style=STYLES.get(incident.kind, "bold yellow"),
    )
    for words in (describe_cause(incident), *summarize_incident(incident)):
        _print_indented(out, words, 2)
    for event in incident_events(incident) if verbose else ():
        _print_indented(out, f"{local_time(event.at):%H:%M:%S}  {event.words}", 4)
    out.print()


def _print_indented(out: Console, words: str, blanks: int) -> None:
    text = wrap_to_width(words, out.width - blanks) if out.is_terminal else words
    for line in text.splitlines():
        out.print(" " * blanks + line, soft_wrap=True)
