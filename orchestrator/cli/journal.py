"""`orchestrate journal`."""

from __future__ import annotations

import json
import sys
from itertools import islice
from pathlib import Path

import click

from orchestrator.cli.common import journal_path, read_config
from orchestrator.node.redacting_transport import SecretRedactor
from orchestrator.render import print_journal
from orchestrator.run.journal import all_records, records_newest_first, unfinished_steps
from orchestrator.text.redact import redact_secrets_in_json


@click.command()
@click.option("--json", "as_json", is_flag=True, help="Print the records as JSON lines.")
@click.option("-n", "--last", type=click.IntRange(1), help="Print only the last N records.")
@click.pass_obj
def journal(obj: dict[str, Path | None], as_json: bool, last: int | None) -> int:
    """Show every step that was taken from this machine, why, and with what result."""
    config = read_config(obj)
    path, hider = journal_path(config), SecretRedactor.from_config(config).redact_text
    found = all_records(path) if last is None else reversed(tuple(islice(records_newest_first(path), last)))
    records = (redact_secrets_in_json(record, hider) for record in found)
    if as_json:
        for record in records:
            click.echo(json.dumps(record, sort_keys=True))
    else:
        print_journal(records, unfinished_steps(path), sys.stdout)
    return 0
