"""`orchestrate journal`."""

from __future__ import annotations

import heapq
import json
import sys
from collections.abc import Iterable
from itertools import islice, takewhile
from operator import itemgetter
from pathlib import Path

import click

from orchestrator.cli.common import journal_path, read_config
from orchestrator.cli.moments import FORMS, MomentOption
from orchestrator.config import Config
from orchestrator.node.redacting_transport import SecretRedactor
from orchestrator.render import print_journal
from orchestrator.run.journal import STATE, Record, all_records, find_journals, records_newest_first, unfinished_steps
from orchestrator.text.redact import redact_secrets_in_json


@click.command()
@click.option("--json", "as_json", is_flag=True, help="Print the records as JSON lines.")
@click.option("-n", "--last", type=click.IntRange(1), help="Print only the last N records.")
@click.option("--since", type=MomentOption(), help=f"Print only the records from then on: {FORMS}.")
@click.pass_obj
def journal(obj: dict[str, Path | None], as_json: bool, last: int | None, since: float | None) -> int:
    """Show every step that was taken from this machine, why, and with what result.

    That includes the steps of a supervisor that runs here as a service. For incidents in sentences, see `history`."""
    config = read_config(obj)
    paths, hider = journals_on_this_machine(config), SecretRedactor.from_config(config).redact_text
    records = (redact_secrets_in_json(record, hider) for record in _merged_records(paths, last, since))
    if as_json:
        for record in records:
            click.echo(json.dumps(record, sort_keys=True))
    elif since is not None and not _merged_records(paths, 1, since):
        click.echo("The journal has no record since then.")
    else:
        print_journal(records, tuple(step for path in paths for step in unfinished_steps(path)), sys.stdout)
    return 0


def journals_on_this_machine(config: Config) -> list[Path]:
    """The user's journal, and those of supervisors. A warning names each one that this user may not read."""
    found, closed = find_journals(journal_path(config), config.cluster.name, STATE)
    for path in closed:
        click.echo(f"warning: only root and the supervisor may read {path}. To include it, use sudo.", err=True)
    return found


def _merged_records(paths: list[Path], last: int | None, since: float | None) -> Iterable[Record]:
    """Oldest first."""
    if last is None and since is None:
        return heapq.merge(*map(all_records, paths), key=itemgetter("at"))
    newest = heapq.merge(*map(records_newest_first, paths), key=itemgetter("at"), reverse=True)
    return tuple(islice(takewhile(lambda one: since is None or one["at"] >= since, newest), last))[::-1]
